# What packages need of the build; ./dev package makes them.

# Wheels and npm packages have the binary's libraries beside it. DT_RPATH, the older tag, holds for what these libraries need
# themselves, too. `cmake --install` takes the entry out.
target_link_options(leveret PRIVATE LINKER:--disable-new-dtags)
set_target_properties(leveret PROPERTIES BUILD_RPATH "$ORIGIN/leveret.libs")
target_sources(leveret PRIVATE arc4random.cc)

install(FILES share/leveret.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT runtime)
install(FILES share/alerts.yml DESTINATION ${CMAKE_INSTALL_DATADIR}/leveret COMPONENT runtime)
install(FILES share/leveret.bash RENAME leveret
    DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT runtime)
install(FILES share/_leveret
    DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions COMPONENT runtime)
