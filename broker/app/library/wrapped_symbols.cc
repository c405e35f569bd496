// libraft.a is compiled for executables: it addresses glibc's variables at a fixed offset, which
// does not work in a shared library. The linker's --wrap redirects it to these copies, which are in
// the library itself.
#include <cstdio>

// The linker dictates these names.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
extern "C" {
extern FILE* __real_stderr;
extern char* __real___progname;
FILE* __wrap_stderr = nullptr;
char* __wrap___progname = nullptr;
}

/// Runs before any other code of the library.
[[gnu::constructor(101)]] static void copy_wrapped_symbols() {
    __wrap_stderr = __real_stderr;
    __wrap___progname = __real___progname;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
