# What packages need of the build; ./dev package makes them.

# Wheels and npm packages have the binary's libraries beside it. DT_RPATH, the older tag, also holds
# for what these libraries need. The build has the search path of an installation, because CMake
# would otherwise pad it with an empty entry, which stands for the current directory.
target_link_options(leveret PRIVATE LINKER:--disable-new-dtags)
set_property(TARGET leveret APPEND PROPERTY INSTALL_RPATH "$ORIGIN/leveret.libs")
set_target_properties(leveret PROPERTIES BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH_USE_LINK_PATH ON)
target_sources(leveret PRIVATE arc4random.cc)
# Not every compiler leaves out the libraries that the program does not call.
target_link_options(leveret PRIVATE LINKER:--as-needed)

install(FILES share/leveret.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT runtime)
install(FILES share/alerts.yml DESTINATION ${CMAKE_INSTALL_DATADIR}/leveret COMPONENT runtime)
install(FILES share/leveret.bash RENAME leveret
    DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT runtime)
install(FILES share/_leveret
    DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions COMPONENT runtime)
