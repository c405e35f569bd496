leveret_test(local_test SOURCES amqp_caller_test.cc LIBRARIES leveret_local)
