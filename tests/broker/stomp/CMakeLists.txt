if(TARGET leveret_stomp)
    leveret_test(stomp_test SOURCES repeats_test.cc web_close_test.cc LIBRARIES leveret_stomp leveret_websocket)
endif()
