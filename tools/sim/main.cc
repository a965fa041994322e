// clusterkit-sim: random clusters, random faults, and whether every promise was kept.

#include "sim/campaign/campaign_main.h"

int main(int argc, char** argv) { return clusterkit::sim::ToolMain(argc, argv); }
