// Translates the arguments of `rabbitmq-server` into those of `leveret serve`:
//
//   rabbitmq-server -detached             leveret serve --detached
//   rabbitmq-server --set heartbeat=30    leveret serve --set heartbeat=30
//
// Erlang's arguments, such as `-rabbit heartbeat 30 -setcookie secret`, are appended to the
// environment variable RABBITMQ_SERVER_START_ARGS.
#pragma once

#include "broker/app/process/argument_words.h"

namespace lvt::broker {

/// Returns whether the program was started as `rabbitmq-server`, through a link.
[[nodiscard]] bool acts_as_rabbitmq_server(const char* argv0);

class RabbitmqServerArguments : public ArgumentWords {
public:
    /// Erlang's arguments are put into this process's environment.
    RabbitmqServerArguments(int argc, char** argv);
};

}  // namespace lvt::broker
