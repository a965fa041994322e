// The parts of a picture. Each takes as many lines as it is allowed, or fewer.

#ifndef CLUSTERKIT_TOOLS_TOP_PANELS_H_
#define CLUSTERKIT_TOOLS_TOP_PANELS_H_

#include <cstddef>
#include <string_view>

#include "top/layout.h"

namespace clusterkit_top {

// Whose view it is, and how many answer.
Line TitleLine(const Scene& scene, size_t width);
// The state, in large letters and in words.
Lines StatePanel(const Scene& scene, const Status& status, bool large);
// What is under way or wrong; nothing if nothing is.
Lines NowPanel(const Scene& scene, const Status& status);
// What the views say differently; nothing if there is one view only.
Lines DifferencesPanel(const Scene& scene, size_t height);
Lines SlotsPanel(const Scene& scene, const Status& status, size_t width);
// The selected node is among the lines, whatever their number.
Lines NodesPanel(const Scene& scene, const Status& status, size_t height);
// All about the selected node; nothing if none is.
Lines DetailPanel(const Scene& scene, const Status& status);
Lines TrafficPanel(const View& view, size_t height);
// The newest events, oldest of them first.
Lines EventsPanel(const Scene& scene, const View& view, size_t height);
Lines HelpPanel(bool of_group);

// For a service, in place of the state's words, what is under way, the nodes and the slots.
// REQUIRES: status.service.
Lines ServiceStateLines(const View& view, const Status& status);
Lines ServiceNowPanel(const Service& service);
Lines ServiceNodesPanel(const Scene& scene, const Status& status, size_t height);
Lines ShardsPanel(const Status& status, size_t height);
// The same for a group. REQUIRES: status.group.
Lines GroupStateLines(const Status& status);
Lines MembersPanel(const Scene& scene, const Status& status, size_t height);

// Of the state of a cluster, the level of a finding, or the health of a node.
Style StyleOfLevel(const std::string& level);
// Cuts the rows to the height, and keeps the row `kept` among them.
Lines Table(const char* title, const Line& head, const Lines& rows, size_t height, size_t kept);
Line Heading(std::string_view text, std::string_view more = "");

}  // namespace clusterkit_top

#endif  // CLUSTERKIT_TOOLS_TOP_PANELS_H_
