cmake_minimum_required(VERSION 3.25)
project(outbox LANGUAGES CXX)

find_package(leveret CONFIG REQUIRED)

add_executable(outbox outbox.cc)
target_link_libraries(outbox PRIVATE leveret::leveret)
