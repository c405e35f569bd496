// Starts threads that `top -H` and debuggers show by name.
#pragma once

#include <pthread.h>

#include <string>
#include <thread>
#include <utility>

namespace lvt {

/// `name` may have 15 characters. With a longer one, the thread keeps the name of its parent.
template <class Body>
[[nodiscard]] std::thread named_thread(std::string name, Body body) {
    return std::thread([name = std::move(name), body = std::move(body)]() mutable {
        ::pthread_setname_np(::pthread_self(), name.c_str());
        body();
    });
}

}  // namespace lvt
