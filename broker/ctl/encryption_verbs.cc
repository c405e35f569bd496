// The verbs that encrypt and decrypt values for configuration files. They need no running broker.
#include "broker/config/syntax/encrypted_value.h"
#include "broker/config/syntax/erlang_parser.h"
#include "broker/config/values.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/random.h"

#include <fmt/format.h>

#include <iostream>

namespace lvt::broker {
namespace {

constexpr std::int64_t kIterationsMax = 10'000'000;

DecoderSettings cipher_settings(const CtlOptions& options) {
    DecoderSettings settings;
    if (options.has("cipher")) settings.cipher = options.given.at("cipher");
    if (options.has("hash")) settings.hash = options.given.at("hash");
    if (options.has("iterations")) {
        std::int64_t count = 0;
        const bool valid =
            parse_integer(options.given.at("iterations"), 1, kIterationsMax, count).empty();
        settings.iterations = valid ? static_cast<int>(count) : 0;
    }
    return settings;
}

std::optional<ArgumentFault> check_cipher_options(const CtlOptions& options) {
    const DecoderSettings settings = cipher_settings(options);
    if (!is_known_cipher(settings.cipher))
        return ArgumentFault{"Bad argument: The requested cipher is not supported", kExitData};
    if (!is_known_hash(settings.hash))
        return ArgumentFault{"Bad argument: The requested hash is not supported", kExitData};
    if (settings.iterations == 0)
        return ArgumentFault{
            "Bad argument: The requested number of iterations is incorrect", kExitData};
    return std::nullopt;
}

/// Returns an argument, or else a line of standard input, which other users cannot see.
std::string argument_or_input(
    const CtlOptions& options, std::size_t index, const char* prompt, std::ostream& out) {
    if (index < options.args.size()) return options.args[index];
    if (!options.no_banner()) out << prompt << ": \n" << std::flush;
    std::string line;
    std::getline(std::cin, line);
    return line;
}

int refuse_value(std::ostream& err, const std::string& why) {
    err << "Error:\n" << why << '\n';
    return kExitSoftware;
}

template <bool ForConf>
int run_encode(const CtlOptions& options, std::ostream& out, std::ostream& err) {
    const std::string value = argument_or_input(options, 0, "Value to encode", out);
    DecoderSettings settings = cipher_settings(options);
    settings.passphrase = argument_or_input(options, 1, "Passphrase", out);
    if (settings.passphrase.empty()) return refuse_value(err, "The passphrase is empty");

    const Result<ErlangTerm> term = parse_erlang_term(value);
    const bool quoted = term.has_value() && term->kind == ErlangTerm::Kind::text;
    const bool atom = term.has_value() && term->kind == ErlangTerm::Kind::atom;
    if (!ForConf && !quoted && !atom)
        return refuse_value(err, "The value must be a binary, a string or an atom: <<\"secret\">>");
    SecretValue secret{quoted || !ForConf ? term->text : value, SecretValue::Form::binary};
    if (quoted && value.starts_with('"')) secret.form = SecretValue::Form::string;
    if (atom && !ForConf) secret.form = SecretValue::Form::atom;

    SystemRandom random;
    const Result<std::string> sealed = encrypted_value(secret, settings, random);
    if (sealed.has_error()) return refuse_value(err, sealed.error().message);
    if (!options.no_banner())
        out << fmt::format(
            "Encrypting value to be used in {}...\n",
            ForConf ? "rabbitmq.conf" : "advanced.config");
    print_message(
        out,
        ForConf ? fmt::format("{}{}", kEncryptedPrefix, *sealed)
                : fmt::format("{{encrypted,<<\"{}\">>}}", *sealed),
        options);
    return 0;
}

/// Accepts `{encrypted,<<"BASE64">>}`, `<<"BASE64">>`, `encrypted:BASE64` and BASE64 alone.
std::string base64_part(const std::string& value) {
    if (value.starts_with(kEncryptedPrefix)) return value.substr(kEncryptedPrefix.size());
    const Result<ErlangTerm> term = parse_erlang_term(value);
    if (term.has_error()) return value;
    if (term->is_pair()) return term->items[1].text;
    return term->kind == ErlangTerm::Kind::text ? term->text : value;
}

std::string erlang_notation(const SecretValue& secret) {
    if (secret.form == SecretValue::Form::atom) return secret.text;
    std::string text = "\"";
    for (const char c : secret.text) {
        if (c == '"' || c == '\\') text += '\\';
        text += c;
    }
    text += '"';
    return secret.form == SecretValue::Form::binary ? "<<" + text + ">>" : text;
}

template <bool ForConf>
int run_decode(const CtlOptions& options, std::ostream& out, std::ostream& err) {
    const std::string value = argument_or_input(options, 0, "Value to decode", out);
    DecoderSettings settings = cipher_settings(options);
    settings.passphrase = argument_or_input(options, 1, "Passphrase", out);
    const Result<SecretValue> secret = decrypted_secret(base64_part(value), settings);
    if (secret.has_error())
        return refuse_value(err, "Failed to decrypt the value: " + secret.error().message);
    if (!options.no_banner()) out << "Decrypting value ...\n";
    print_message(out, ForConf ? secret->text : erlang_notation(*secret), options);
    return 0;
}

int run_list_ciphers(const CtlOptions& options, std::ostream& out, std::ostream&) {
    if (!options.no_banner()) out << "Listing supported ciphers ...\n";
    print_message(out, "[aes_128_cbc,aes_192_cbc,aes_256_cbc]", options);
    return 0;
}

constexpr CtlVerb cipher_verb(
    std::string_view name, std::string_view summary, std::string_view example,
    decltype(VerbAction::run_alone) run) {
    constexpr std::string_view kUsage =
        "<value> <passphrase> [--cipher <cipher>] [--hash <hash>] [--iterations <count>]";
    return {
        {name, kUsage, 0, 2, "cipher hash iterations"},
        {VerbGroup::other, summary, example},
        "",
        {.run_alone = run, .check = check_cipher_options}};
}

constexpr CtlVerb kEncryptionVerbs[] = {
    cipher_verb(
        "encode", "Encrypts a value for advanced.config", R"('<<"secret">>' passphrase)",
        run_encode<false>),
    cipher_verb(
        "decode", "Decrypts a value of advanced.config", R"('{encrypted,<<"VALUE">>}' passphrase)",
        run_decode<false>),
    cipher_verb(
        "encrypt_conf_value", "Encrypts a value for rabbitmq.conf", "secret passphrase",
        run_encode<true>),
    cipher_verb(
        "decrypt_conf_value", "Decrypts a value of rabbitmq.conf", "encrypted:VALUE passphrase",
        run_decode<true>),
    {{"list_ciphers"},
     {VerbGroup::other, "Lists the ciphers of the encoding commands"},
     "",
     {.run_alone = run_list_ciphers}},
};

}  // namespace

std::span<const CtlVerb> encryption_verbs() { return kEncryptionVerbs; }

}  // namespace lvt::broker
