# Run by cpack before it packs: removes the search paths of libraries and programs. In /usr the
# loader finds our libraries anyway, and such a path would make it prefer Debian's libstdc++, which
# lies beside them, to the newer one that they need.
file(GLOB_RECURSE binaries LIST_DIRECTORIES FALSE
  ${CPACK_TEMPORARY_INSTALL_DIRECTORY}/runtime/*.so.*
  ${CPACK_TEMPORARY_INSTALL_DIRECTORY}/operators/usr/bin/*)
foreach(binary IN LISTS binaries)
  if(NOT IS_SYMLINK ${binary})
    file(RPATH_REMOVE FILE ${binary})
  endif()
endforeach()
