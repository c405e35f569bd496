#include "broker/core/methods/moves.h"

#include "broker/core/context/sessions.h"
#include "broker/core/delivery/confirms.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/message/death_headers.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/methods/publishing.h"
#include "broker/core/remote/leader_wait.h"

namespace lvt::broker {

void Moves::perform(ChannelState& channel, Publish& command) {
    if (channel.session->traits.imports_messages) return import_message(channel, command);
    command.message.mutable_get()->set_provenance(Provenance::moved);
    publishing_.publish(channel, command);
}

/// Imports the message unchanged into the queue that the channel declared last. Its exchange and
/// routing key only record how it reached the queue in the other broker, so they, CC and BCC are
/// not routed.
///
/// A full queue drops nothing for such a message. It rejects the message and all later ones of the
/// channel, because a rejected message would otherwise end up behind accepted ones. If another node
/// has the queue, ForwardedPublishes applies this rule there.
void Moves::import_message(ChannelState& channel, Publish& command) {
    if (!flow_control_.admits(channel, command)) return;
    if (last_death_queue(*command.message))
        command.message = moved_copy(core_.pool, *command.message);
    command.message.mutable_get()->set_provenance(Provenance::moved);
    QueueEntry* const queue = channel.session->vhost->find_queue(channel.last_queue);
    if (!queue) {
        Bytes text = fmt::format("no queue '{}'", channel.last_queue);
        return sessions_.fail(
            channel, caused_by<amqp::BasicPublish>({amqp::ReplyCode::not_found, std::move(text)}));
    }
    if (!channel.refuses_moves && queue->here)
        channel.refuses_moves = enqueuer_.is_full(*queue->here, *command.message);
    if (channel.refuses_moves) return nack_publish(core_, channel, command.publish_seqno);
    Route route;
    route.add(*queue);
    if (leader_wait_.must_wait(channel, route))
        return leader_wait_.wait_with_publish(channel, std::move(command), route);
    publishing_.publish_to(route, channel, command);
}

}  // namespace lvt::broker
