// This is the object behind the C interface's pointer to a broker.
#pragma once

#include "leveret/broker.h"
#include "leveret/leveret.h"
#include "leveret/testing.h"

#include <string>
#include <utility>
#include <variant>

// NOLINTNEXTLINE(readability-identifier-naming): leveret/leveret.h dictates the name.
struct leveret_broker {
    template <class Started>
    explicit leveret_broker(Started started)
        : url(started.amqp_uri()), broker(std::move(started)) {}

    std::string url;
#ifdef LEVERET_WITHOUT_KIT
    std::variant<leveret::Broker> broker;
#else
    std::variant<leveret::Broker, leveret::TestBroker> broker;
#endif
};
