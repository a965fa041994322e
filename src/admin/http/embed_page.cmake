# Joins the files of the page into a source file: cmake -DIN=page -DOUT=page.cc -P embed_page.cmake
cmake_minimum_required(VERSION 4.4)
file(READ ${IN}/style.css style)
set(script "")
foreach(part common figures node service group events main)
  file(READ ${IN}/${part}.js text)
  string(APPEND script "${text}")
endforeach()
file(READ ${IN}/page.html page)
string(REPLACE "@style@" "${style}" page "${page}")
string(REPLACE "@script@" "${script}" page "${page}")
file(WRITE ${OUT} "// Generated from src/admin/http/page.
#include <string_view>

namespace clusterkit::http {
extern const std::string_view kStatusPage;
const std::string_view kStatusPage = R\"page(${page})page\";
}  // namespace clusterkit::http
")
