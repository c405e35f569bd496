# Writes the C++ file that defines web_sources(), with the files of page/ as they are.
#
#     cmake -DOUTPUT=web_sources.cc -P embed.cmake
set(page ${CMAKE_CURRENT_LIST_DIR}/page)
# A bracket in the path must not act as a pattern.
string(REPLACE "[" "[[]" folder "${page}")
file(GLOB names RELATIVE ${page} ${folder}/*.html ${folder}/*.js ${folder}/*.css ${folder}/*.svg)
set(rows "")
foreach(name IN LISTS names)
    file(READ ${page}/${name} bytes HEX)
    file(SIZE ${page}/${name} size)
    string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
    string(APPEND rows "    {\"${name}\", {\"${bytes}\", ${size}}},\n")
endforeach()
file(WRITE ${OUTPUT} "// broker/web/embed.cmake has generated this file.
#include \"broker/management/api/web_files.h\"

namespace lvt::broker {

constexpr WebSource kWebSources[] = {
${rows}};

std::span<const WebSource> web_sources() { return kWebSources; }

}  // namespace lvt::broker
")
