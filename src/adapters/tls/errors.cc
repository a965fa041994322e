#include "adapters/tls/errors.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <system_error>

#include "absl/strings/str_cat.h"

namespace clusterkit::tls {
namespace {

constexpr size_t kMaxSubject = 200;

std::string TextOf(unsigned long code) {
  if (ERR_SYSTEM_ERROR(code)) return std::generic_category().message(ERR_GET_REASON(code));
  const char* reason = ERR_reason_error_string(code);
  return reason == nullptr ? "unknown error" : reason;
}

std::string Printable(const X509_NAME* name) {
  char text[kMaxSubject] = {};  // What is no printable ASCII comes escaped.
  X509_NAME_oneline(name, text, sizeof(text));
  return text;
}

}  // namespace

std::string TakeReason() {
  const char* data = "";
  int flags = 0;
  const unsigned long first = ERR_get_error_all(nullptr, nullptr, nullptr, &data, &flags);
  const std::string objection = data;
  ERR_clear_error();
  if (ERR_GET_LIB(first) == ERR_LIB_USER) return objection;
  const int reason = ERR_GET_REASON(first);
  if (ERR_GET_LIB(first) == ERR_LIB_SSL && reason > SSL_AD_REASON_OFFSET) {
    return absl::StrCat("it refuses this end: ",
                        SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET));
  }
  if (ERR_GET_LIB(first) == ERR_LIB_SSL && reason == SSL_R_WRONG_VERSION_NUMBER) {
    return "it does not speak TLS";
  }
  return TextOf(first);
}

void RaiseObjection(const X509_STORE_CTX* check) {
  const std::string text = absl::StrCat("its certificate is refused: ", Objection(check));
  ERR_raise_data(ERR_LIB_USER, 1, "%s", text.c_str());
}

std::string Objection(const X509_STORE_CTX* check) {
  const int error = X509_STORE_CTX_get_error(check);
  std::string text = X509_verify_cert_error_string(error);
  const X509* shown = X509_STORE_CTX_get0_cert(check);
  if (shown == nullptr) return text;
  absl::StrAppend(&text, " (", Printable(X509_get_subject_name(shown)), ")");
  const X509* at_fault = X509_STORE_CTX_get_current_cert(check);
  if (at_fault == nullptr) return text;
  if (error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY) {
    absl::StrAppend(&text, ": ", Printable(X509_get_issuer_name(at_fault)),
                    " is neither in the CA file nor behind the certificate");
  } else if (X509_STORE_CTX_get_error_depth(check) > 0) {
    absl::StrAppend(&text, ": the fault is with its CA ",
                    Printable(X509_get_subject_name(at_fault)));
  }
  return text;
}

}  // namespace clusterkit::tls
