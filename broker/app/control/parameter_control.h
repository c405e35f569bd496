// ParameterControl handles the verbs for runtime parameters, global parameters, the cluster's name
// and feature flags. It runs on the core's thread.
#pragma once

#include "broker/auth/password_rule.h"
#include "broker/core/core.h"
#include "broker/ctl/control_server.h"
#include "broker/net/amqp/core_thread.h"
#include "protocol/base/random.h"

#include <boost/json/object.hpp>

#include <string>
#include <vector>

namespace lvt::broker {

class ParameterControl {
public:
    /// The references must outlive this object and its requests. `cluster_name` applies until an
    /// operator sets another name.
    ParameterControl(
        const Core& core, CoreThread& thread, std::string cluster_name, std::string version)
        : core_(core),
          thread_(thread),
          cluster_name_(std::move(cluster_name)),
          version_(std::move(version)) {}

    /// `args` has the same form as for AdminControl::administer(). Returns false without calling
    /// `done` if the verb is another one.
    bool operate(
        const std::string& verb, const boost::json::object& args, const ControlHandler::Done& done);

private:
    using Words = std::vector<std::string>;

    bool list(const std::string& verb, const Bytes& vhost, const ControlHandler::Done& done) const;
    void set_global(Bytes name, const Bytes& value, const ControlHandler::Done& done);
    void set(const Bytes& vhost, const Words& words, const ControlHandler::Done& done);
    void clear(const Bytes& vhost, const Words& words, const ControlHandler::Done& done);
    void send(
        std::vector<MetadataCommand> commands, ChangeDefinitions::Require require,
        const ControlHandler::Done& done);

    const Core& core_;
    CoreThread& thread_;
    const std::string cluster_name_;
    const std::string version_;
    SystemRandom random_;
};

}  // namespace lvt::broker
