if(TARGET leveret_config)
    leveret_test(config_test
        SOURCES
            load/access_config_test.cc
            syntax/conf_file_test.cc
            load/config_errors_test.cc
            host/descriptor_shares_test.cc
            syntax/encrypted_value_test.cc
            load/environment_test.cc
            syntax/erlang_parser_test.cc
            load/erlang_terms_test.cc
            load/image_test.cc
            load/implied_settings_test.cc
            load/load_config_test.cc
            host/machine_test.cc
            host/port_owner_test.cc
            load/security_config_test.cc
            load/strict_loading_test.cc
            host/text_file_test.cc
            load/tolerant_loading_test.cc
            values_test.cc
        LIBRARIES leveret_built_in_features)
endif()
