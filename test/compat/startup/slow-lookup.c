// For LD_PRELOAD: resolves each name under .test to 127.0.0.1 after five seconds, as long as the resolver takes while
// its first name server is down.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result) {
  __typeof__(getaddrinfo) *next = dlsym(RTLD_NEXT, "getaddrinfo");
  const char *domain = name == NULL ? NULL : strrchr(name, '.');
  if (domain == NULL || strcmp(domain, ".test") != 0) return next(name, service, hints, result);
  sleep(5);
  return next("127.0.0.1", service, hints, result);
}
