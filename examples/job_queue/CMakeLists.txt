cmake_minimum_required(VERSION 4.4)
project(job_queue LANGUAGES CXX)

find_package(leveret CONFIG REQUIRED)

add_executable(job_queue job_queue.cc)
target_link_libraries(job_queue PRIVATE leveret::leveret)
