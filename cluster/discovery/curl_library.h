// libcurl, loaded when it is first needed: its thirty shared libraries would cost every node 14 ms at start and megabytes, also those that discover nobody.
#pragma once

#include "protocol/base/result.h"

#include <curl/curl.h>

namespace lvt::discovery {

/// The functions that are used.
struct CurlLibrary {
    decltype(&::curl_easy_init) easy_init = nullptr;
    decltype(&::curl_easy_cleanup) easy_cleanup = nullptr;
    decltype(&::curl_easy_setopt) easy_setopt = nullptr;
    decltype(&::curl_easy_getinfo) easy_getinfo = nullptr;
    decltype(&::curl_easy_strerror) easy_strerror = nullptr;
    decltype(&::curl_slist_append) slist_append = nullptr;
    decltype(&::curl_slist_free_all) slist_free_all = nullptr;
    decltype(&::curl_multi_init) multi_init = nullptr;
    decltype(&::curl_multi_cleanup) multi_cleanup = nullptr;
    decltype(&::curl_multi_add_handle) multi_add_handle = nullptr;
    decltype(&::curl_multi_remove_handle) multi_remove_handle = nullptr;
    decltype(&::curl_multi_perform) multi_perform = nullptr;
    decltype(&::curl_multi_poll) multi_poll = nullptr;
    decltype(&::curl_multi_wakeup) multi_wakeup = nullptr;
    decltype(&::curl_multi_info_read) multi_info_read = nullptr;
    /// This is the address of SSL_CTX_new in the OpenSSL that libcurl uses, or else null.
    const void* openssl = nullptr;
};

/// Loaded once, for the rest of the process. ErrorKind::not_found: it is not installed. Any thread.
[[nodiscard]] Result<const CurlLibrary*> curl_library();

}  // namespace lvt::discovery
