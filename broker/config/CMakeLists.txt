find_package(Boost 1.81 REQUIRED COMPONENTS json)

leveret_library(leveret_config COLD
    SOURCES
        keys/accepted_keys.cc
        load/access_checks.cc
        keys/auth_backends.cc
        budgets.cc
        config.cc
        host/data_dir.cc
        keys/cluster_key_rules.cc
        keys/compatibility_key_rules.cc
        syntax/conf_file.cc
        keys/core_key_rules.cc
        host/descriptor_shares.cc
        syntax/encrypted_value.cc
        keys/encryption_key_rules.cc
        load/environment.cc
        syntax/environment_file.cc
        load/erlang_arguments.cc
        keys/erlang_keys.cc
        syntax/erlang_parser.cc
        syntax/erlang_writer.cc
        load/erlang_terms.cc
        load/file_settings.cc
        load/image.cc
        load/implied_settings.cc
        keys/key_rules.cc
        load/load_config.cc
        load/login_chains.cc
        keys/login_key_rules.cc
        host/machine.cc
        keys/management_key_rules.cc
        keys/nearest_key.cc
        network.cc
        load/oauth_terms.cc
        feature.cc
        load/plugins.cc
        host/port_owner.cc
        keys/prometheus_key_rules.cc
        keys/port_key_rules.cc
        load/protocol_ports.cc
        keys/security_key_rules.cc
        load/settings_format.cc
        load/sources.cc
        host/text_file.cc
        keys/tls_key_rules.cc
        load/tls_variables.cc
        values.cc
    LIBRARIES leveret_protocol leveret_storage leveret_discovery Boost::json OpenSSL::Crypto)
if(leveret_left_out)
    list(JOIN leveret_left_out " " left_out)
    target_compile_definitions(leveret_config PRIVATE LEVERET_LEFT_OUT="${left_out}")
endif()
