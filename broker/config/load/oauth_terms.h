// Translates the terms of RabbitMQ's OAuth 2 plugin into keys below auth_oauth2:
//
//   {key_config, [{jwks_url, <<"U">>}]}                  auth_oauth2.jwks_url = U
//   {scope_aliases, #{<<"A">> => [<<"S">>, <<"T">>]}}    auth_oauth2.scope_aliases.A = S T
//   {signing_keys, #{<<"K">> => {pem, <<"PEM">>}}}       auth_oauth2.signing_keys.K.secret = PEM
#pragma once

#include "broker/config/load/erlang_settings.h"
#include "broker/config/syntax/erlang_parser.h"

namespace lvt::broker {

/// Returns false, and adds nothing, unless `path` is that of one of the plugin's terms.
bool take_oauth_term(const std::string& path, const ErlangTerm& value, ErlangSettings& out);

}  // namespace lvt::broker
