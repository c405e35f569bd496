add_library(leveret_built_in_features OBJECT built_in_features.cc)
target_link_libraries(leveret_built_in_features PUBLIC leveret_app leveret_config leveret_warnings)
leveret_unoptimised(leveret_built_in_features)

foreach(folder core session amqp metrics net auth logins config http management sqs mqtt amqp_client client links/drain ctl bench node member app)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
