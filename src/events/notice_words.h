// The words by which the log recognizes the notices that a healthy start can cause.

#ifndef CLUSTERKIT_EVENTS_NOTICE_WORDS_H_
#define CLUSTERKIT_EVENTS_NOTICE_WORDS_H_

namespace clusterkit {

// Begins a notice which says that a bootstrap is slow, and needs nobody's help.
inline constexpr char kBootstrapGoesOn[] = "the start is under way: ";

// These end two findings of placement.
inline constexpr char kTooFewInSync[] = " are online and in sync: safe writes wait for another";
inline constexpr char kCopiesCrowded[] =
    " share a host or a zone: they move when a node elsewhere has room";

}  // namespace clusterkit

#endif  // CLUSTERKIT_EVENTS_NOTICE_WORDS_H_
