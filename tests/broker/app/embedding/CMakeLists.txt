# How a project uses Leveret in its own tests.
cmake_minimum_required(VERSION 3.25)
project(embedding LANGUAGES CXX)

find_package(leveret CONFIG REQUIRED)
find_package(GTest REQUIRED)

add_executable(embedding_test embedding_test.cc)
target_link_libraries(embedding_test PRIVATE leveret::leveret GTest::gtest_main)

# The static libraries must link and start too.
find_package(leveret CONFIG REQUIRED COMPONENTS static)
add_executable(static_host ../fetch_content/fetch_content.cc)
target_link_libraries(static_host PRIVATE leveret::static)
add_custom_command(TARGET static_host POST_BUILD COMMAND static_host)
