leveret_library(leveret_outbound COLD
    SOURCES address.cc client_tls.cc program_output.cc uri_secrets.cc url.cc
    LIBRARIES leveret_protocol Boost::url OpenSSL::SSL)
