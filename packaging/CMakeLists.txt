# What packages need of the build; ./dev package makes them.

# leveret_search_libraries(TARGET FOLDER...): the build has the same search path as an installation.
# CMake would otherwise pad it with an empty entry, which stands for the current directory.
function(leveret_search_libraries target)
    set_property(TARGET ${target} APPEND PROPERTY INSTALL_RPATH ${ARGN})
    set_target_properties(${target} PROPERTIES
        BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH_USE_LINK_PATH ON)
endfunction()

# Wheels and npm packages have the binary's libraries beside it. A Debian package has a folder for
# the compiler's C++ runtime. DT_RPATH, the older tag, also holds for what these libraries need.
target_link_options(leveret PRIVATE LINKER:--disable-new-dtags)
leveret_search_libraries(leveret "$ORIGIN/leveret.libs" "$ORIGIN/../lib/leveret")
if(LEVERET_SHARED)
    leveret_search_libraries(leveret_c "$ORIGIN/libleveret${PROJECT_VERSION_MAJOR}")
endif()
target_sources(leveret PRIVATE arc4random.cc)
# Not every compiler leaves out the libraries that the program does not call.
target_link_options(leveret PRIVATE LINKER:--as-needed)

install(FILES share/leveret.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT runtime)
install(FILES share/alerts.yml DESTINATION ${CMAKE_INSTALL_DATADIR}/leveret COMPONENT runtime)
install(FILES share/leveret.bash RENAME leveret
    DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT runtime)
install(FILES share/_leveret
    DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions COMPONENT runtime)
