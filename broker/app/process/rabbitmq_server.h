// What `rabbitmq-server` is called with, as the command line of `leveret serve`.
//
//     rabbitmq-server -detached                                     leveret serve --detached
//     rabbitmq-server --set heartbeat=30                            leveret serve --set heartbeat=30
//     rabbitmq-server -rabbit heartbeat 30 -setcookie secret        Erlang's own: the environment's RABBITMQ_SERVER_START_ARGS has them, too
#pragma once

#include "broker/app/process/argument_words.h"

namespace lvt::broker {

/// Is the program called by that name, through a link?
[[nodiscard]] bool acts_as_rabbitmq_server(const char* argv0);

class RabbitmqServerArguments : public ArgumentWords {
public:
    /// Erlang's arguments are put into this process's environment.
    RabbitmqServerArguments(int argc, char** argv);
};

}  // namespace lvt::broker
