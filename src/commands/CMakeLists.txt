# The operator's commands without I/O, for clusterkit-ctl and the simulator.
clusterkit_private_objects(commands
  SOURCES backup.cc bootstrap.cc group.cc owner.cc rebalance.cc recover.cc remove.cc session.cc
          verdict.cc
  LINK clusterkit_ops)
