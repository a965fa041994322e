// What is shown over HTTP, as functions of what the threads publish.

#include <memory>
#include <string>
#include <utility>

#include "admin/http/status_json.h"
#include "clusterkit/http/endpoint.h"
#include "kvserver/http/status_text.h"
#include "node_ids.h"
#include "support/catch.h"

namespace kv {
namespace {

using clusterkit::NodeId;
using clusterkit::StampedEvent;
using clusterkit::http::EventRing;
using StatusReport = clusterkit::http::Report;

bool Contains(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

// One node that owns all slots, and gives two of them away.
StatusReport Report() {
  clusterkit::NodeView node;
  node.id = Id('a');
  node.client = {"127.0.0.1", 7000};
  node.bus = {"127.0.0.1", 17000};
  node.slot_count = 16384;
  node.details.name = "the \"first\"";
  const auto view = std::make_shared<clusterkit::NodeView>(node);
  clusterkit::SlotMap slots;
  slots.Bind(clusterkit::SlotSet::Of({clusterkit::SlotId{0}, clusterkit::SlotId{16383}}), node.id);
  auto open = std::make_shared<clusterkit::OpenSlots>();
  const auto moving = clusterkit::SlotSet::Of({clusterkit::SlotId{5}, clusterkit::SlotId{6}});
  open->Open(moving, {clusterkit::SlotMigration::kExporting, Id('b')});
  open->SetPlan(clusterkit::SlotMovePlan{Id('b'), moving});

  StatusReport report;
  report.server.run_id = "run";
  report.server.started_ms = 1000;
  report.time_ms = 3500;
  StatusReport::Cluster& cluster = report.cluster.emplace();
  cluster.view = std::make_shared<clusterkit::ClusterView>(
      3, node.id, clusterkit::ClusterView::Nodes{view},
      std::make_shared<clusterkit::SlotMap>(slots),
      clusterkit::OwnSituation{clusterkit::ClusterState::kFail, clusterkit::DownReason::kMinority,
                               false, false, std::make_shared<clusterkit::ServeLease>(), open});
  clusterkit::NodeStatus& self = cluster.status.nodes.emplace_back();
  self.view = node;
  self.self = true;
  cluster.metrics.ping_round_trip.Add(200'000);
  cluster.metrics.ping_round_trip.Add(300'000);
  cluster.metrics.votes_granted = 4;
  return report;
}

StampedEvent Numbered(uint64_t number, uint64_t cause, clusterkit::Event event) {
  StampedEvent stamped;
  stamped.event = std::move(event);
  stamped.number = number;
  stamped.cause = cause;
  return stamped;
}

TEST_CASE("JSON quotes text, and has no bytes that are no UTF-8") {
  const auto quotes = [](const char* text, const std::string& quoted) {
    StatusReport report;
    report.server.run_id = text;
    return Contains(StatusJson(report, {}), "\"run_id\":\"" + quoted + "\",");
  };
  CHECK(quotes("line\n\"quoted\" \\ \x01", R"(line\n\"quoted\" \\ \u0001)"));
  CHECK(quotes("gr\xc3\xbc\xc3\x9f", "gr\xc3\xbc\xc3\x9f"));
  CHECK(quotes("\xff", "\ufffd"));
  CHECK(quotes("a\xc3", "a\ufffd"));
  CHECK(quotes("\xed\xa0\x80", "\ufffd\ufffd\ufffd"));
  CHECK(quotes("\xf0\x9f\x98\x80", "\xf0\x9f\x98\x80"));
}

TEST_CASE("numbers have the fewest digits that mean the same, and labels are escaped") {
  clusterkit::http::MetricsPage page;
  page.Name("n", "Help.", clusterkit::NamedMetric::Type::kGauge);
  for (const double value : {0.0001, 0.00025, 16384.0, 1e300 * 1e300}) page.Sample({}, value);
  page.Sample({{"a", "\"} 1\n\\"}, {"b", ""}}, 2);
  CHECK(page.Take() ==
        "# HELP n Help.\n# TYPE n gauge\nn 0.0001\nn 0.00025\nn 16384\nn 0\n"
        R"(n{a="\"} 1\n\\",b=""} 2)"
        "\n");
}

TEST_CASE("the status tells of server, cluster, nodes and moves") {
  const std::string json = StatusJson(Report(), {});
  for (const char* part : {
           R"("schema":1)",
           R"("uptime_ms":2500)",
           R"("state":"fail","reason":"minority")",
           R"("name":"the \"first\"")",
           R"("slot_count":16384,"slots":[[0,16383]])",
           R"("open_slots":[{"direction":"exporting")",
           R"("slots":[[5,6]])",
           R"("left":2})",
           R"({"name":"votes_granted","type":"counter","labels":{},"value":4})",
           R"({"name":"frames_sent","type":"counter","labels":{"kind":"ping"},"value":0})",
       }) {
    INFO(json);
    INFO(part);
    CHECK(Contains(json, part));
  }
}

TEST_CASE("a server without a cluster says so") {
  StatusReport report;
  CHECK(Contains(StatusJson(report, {}), R"("cluster":{"enabled":false},"nodes":[])"));
  CHECK_FALSE(Contains(MetricsText({}, 0, nullptr), "clusterkit_"));
  CHECK(Contains(MetricsText({}, 0, nullptr), "\nkvserver_keys 0\n"));
}

TEST_CASE("monitors see when certificates expire") {
  ServerFigures server;
  CHECK_FALSE(Contains(MetricsText(server, 1'000'000, nullptr), "certificate"));
  server.certificate_expires_ms = 61'000'000;
  CHECK(Contains(MetricsText(server, 1'000'000, nullptr),
                 "\nkvserver_tls_certificate_left_seconds 60000\n"));
}

TEST_CASE("Prometheus gets cumulated buckets in seconds") {
  const StatusReport report = Report();
  const std::string text = MetricsText({}, 0, &report.cluster->metrics);
  const std::string name = "clusterkit_ping_round_trip_seconds";
  CHECK(Contains(text, "# TYPE " + name + " histogram\n"));
  INFO(text);
  CHECK(Contains(text, name + "_bucket{le=\"0.0001\"} 0\n"));
  CHECK(Contains(text, name + "_bucket{le=\"0.00025\"} 1\n"));
  CHECK(Contains(text, name + "_bucket{le=\"0.0005\"} 2\n"));
  CHECK(Contains(text, name + "_bucket{le=\"+Inf\"} 2\n"));
  CHECK(Contains(text, name + "_sum 0.0005\n"));
  CHECK(Contains(text, name + "_count 2\n"));
  CHECK(Contains(text, "clusterkit_votes_granted_total 4\n"));
}

TEST_CASE("events are shown with cause, kind and nodes, the foremost first") {
  EventRing ring;
  clusterkit::HealthChanged failed;
  failed.id = Id('c');
  failed.reporters = {Id('a'), Id('b')};
  failed.to = clusterkit::Health::kFail;
  failed.cause = clusterkit::HealthChanged::Cause::kReports;
  ring.Add(Numbered(7, 6, failed), 1234);
  const std::string json = EventsJson("run", ring.range(), ring.After(0, 10));
  CHECK(Contains(json, R"("first":7,"last":7)"));
  CHECK(Contains(json, R"({"number":7,"cause":6,"time_ms":1234,"kind":"HealthChanged","text":")"));
  CHECK(Contains(json, "\"nodes\":[\"" + std::string(40, 'c') + "\",\"" + std::string(40, 'a')));
}

TEST_CASE("events of the record get numbers among the others, and causes stay right") {
  EventRing ring;
  ring.Add(Numbered(1, 0, clusterkit::MeetFailed{}), 0);
  ring.Add(clusterkit::RecordEvent{{}, "placed"}, 0);
  ring.Add(Numbered(2, 1, clusterkit::MeetFailed{}), 0);
  ring.Add(clusterkit::RecordEvent{{}, "placed"}, 0);
  ring.Add(Numbered(3, 2, clusterkit::MeetFailed{}), 0);
  std::string shown;
  for (const auto& event : ring.After(0, 10)) {
    shown += std::to_string(event.number) + "<" + std::to_string(event.cause) + " ";
  }
  CHECK(shown == "1<0 2<0 3<1 4<0 5<3 ");
  CHECK(ring.After(3, 1).at(0).text == "placed");
}

TEST_CASE("the ring keeps the latest events, and gives those after a number") {
  EventRing ring;
  CHECK(ring.range().last == 0);
  CHECK(ring.After(0, 10).empty());
  const uint64_t count = EventRing::kCapacity + 5;
  for (uint64_t n = 1; n <= count; ++n) ring.Add(Numbered(n, 0, clusterkit::MeetFailed{}), 0);
  CHECK(ring.range().first == 6);
  CHECK(ring.range().last == count);
  const auto oldest = ring.After(0, 3);
  REQUIRE(oldest.size() == 3);
  CHECK(oldest.front().number == 6);
  CHECK(ring.After(count - 2, 10).size() == 2);
  CHECK(ring.After(count, 10).empty());
  CHECK(ring.After(UINT64_MAX, 10).empty());
}

}  // namespace
}  // namespace kv
