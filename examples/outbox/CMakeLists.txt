cmake_minimum_required(VERSION 4.4)
project(outbox LANGUAGES CXX)

find_package(leveret CONFIG REQUIRED)

add_executable(outbox outbox.cc)
target_link_libraries(outbox PRIVATE leveret::leveret)
