// An arbiter that keeps a group's value in one row of PostgreSQL.
//
//   options->arbiter = clusterkit::postgres::MakeArbiter("postgresql://user@host/db", "rooms");
//
// Link clusterkit::postgres. The arbiter creates this table if it is missing, so either its role
// has the right CREATE, or you make the table:
//
//   CREATE TABLE clusterkit_arbiter (name text PRIMARY KEY, value text NOT NULL)

#ifndef CLUSTERKIT_POSTGRES_ARBITER_H_
#define CLUSTERKIT_POSTGRES_ARBITER_H_

#include <memory>
#include <string>

#include "clusterkit/arbiter.h"

namespace clusterkit::postgres {

// Returns the arbiter for one member, and does not connect yet. `database` is as for a Connection.
// `name` is the key of the row, and must differ from group to group.
//
// A member is connected only during a call. In a working group, one member makes two calls every
// 2.5 s by default, and the others make none. The member logs the errors of its calls.
std::shared_ptr<Arbiter> MakeArbiter(std::string database, std::string name);

}  // namespace clusterkit::postgres

#endif  // CLUSTERKIT_POSTGRES_ARBITER_H_
