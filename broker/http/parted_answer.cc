#include "broker/http/parted_answer.h"

#include <utility>

namespace lvt::http {

void PartedAnswer::give(std::string part) {
    // The part may wait for a slow client for a long time.
    part.shrink_to_fit();
    if (begun_) return std::exchange(give_, nullptr)(std::move(part));
    begun_ = true;
    auto shared = std::make_shared<std::string>(std::move(part));
    respond_([self = shared_from_this(), shared] {
        Response response{200, {}, self->content_type_, std::move(*shared)};
        response.more = [self](SendPart give) { self->ask(std::move(give)); };
        return response;
    });
}

void PartedAnswer::end(std::string part) {
    ended_ = true;
    if (begun_) return std::exchange(give_, nullptr)(std::move(part));
    auto shared = std::make_shared<std::string>(std::move(part));
    respond_([self = shared_from_this(), shared] {
        return Response{200, {}, self->content_type_, std::move(*shared)};
    });
}

/// Is called on the server's thread.
void PartedAnswer::ask(SendPart give) {
    post_([self = shared_from_this(), give = std::move(give)] {
        if (self->ended_) return give({});
        self->give_ = give;
        self->write_next_part();
    });
}

}  // namespace lvt::http
