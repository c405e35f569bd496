// ClientSocket lets a handler check or end its client's connection from any thread. It may outlive
// the connection.
#pragma once

#include <mutex>

namespace lvt::http {

class ClientSocket {
public:
    /// It does not own `fd`. The owner must call detach() before it closes the descriptor.
    explicit ClientSocket(int fd) : fd_(fd) {}

    /// Returns whether the client or the server has closed the connection.
    bool is_gone() const;
    /// Ends the connection without a response.
    void cut() const;
    void detach();

private:
    /// The lock keeps the descriptor from being closed and reused during a call.
    mutable std::mutex mutex_;
    int fd_;
};

}  // namespace lvt::http
