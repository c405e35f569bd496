// What the kit knows of Celery, whose workers use automatic acks for their housekeeping.
#pragma once

#include "broker/core/message/message.h"
#include "protocol/amqp/properties.h"

namespace lvt::testkit {

/// Returns true for remote control, events and task results. No work of the application follows
/// their automatic acks.
inline bool is_celery_housekeeping(ByteView queue, const broker::Message& message) {
    if (queue.starts_with("celeryev.") || queue.ends_with(".pidbox")) return true;
    const ByteView task = amqp::Properties(message.properties()).correlation_id().value_or("");
    const auto has = [&](ByteView part) { return message.body().find(part) != ByteView::npos; };
    return !task.empty() && has(task) && has("task_id") && has("traceback") && has("children");
}

/// Returns true for a task that a worker holds until a time on its own clock.
inline bool has_celery_eta(const broker::Message& message) {
    const ByteView bytes = amqp::Properties(message.properties()).headers().value_or(ByteView());
    const amqp::TableView headers(bytes);
    const auto eta = headers.find("eta");
    return eta && eta->string() && headers.find("task");
}

}  // namespace lvt::testkit
