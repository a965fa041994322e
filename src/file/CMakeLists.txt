# State stores: a file in Redis's nodes.conf format, and memory. Backups.
clusterkit_library(file
  INTERNAL_API file/files.h file/nodes_conf.h
  SOURCES
    backup_format.cc
    backup_reader.cc
    backup_writer.cc
    checksum.cc
    file_state_store.cc
    files.cc
    memory_state_store.cc
    nodes_conf_edits.cc
    nodes_conf_format.cc
    nodes_conf_parse.cc
    nodes_conf_text.cc
    nodes_conf_vars.cc
  PUBLIC clusterkit_core)
