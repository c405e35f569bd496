// HiddenArguments: the command line with its secrets taken out of sight; every user of a machine may read how a process was started.
#pragma once

#include "broker/app/process/argument_words.h"

namespace lvt::broker {

class HiddenArguments : public ArgumentWords {
public:
    /// Keeps a copy of the words and overwrites in `argv` itself what they tell: values of settings for passwords, secrets, tokens and
    /// cookies, passwords in URLs and of ctl's users. What is no secret stays as it is.
    HiddenArguments(int argc, char** argv);
};

}  // namespace lvt::broker
