cmake_minimum_required(VERSION 4.4)
project(pipeline LANGUAGES CXX)

find_package(leveret CONFIG REQUIRED)

add_executable(pipeline pipeline.cc)
target_link_libraries(pipeline PRIVATE leveret::leveret)
