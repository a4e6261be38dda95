/* Makes the mistakes that choir.h promises to survive. Arguments: the configuration of an enrolled
 * node with a release of the model purchase, and a row for it. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "choir.h"

static _Thread_local char *out;
static choir_node node;
static const char *row;
static atomic_int predictions, closes;

static void check(int holds, int line) {
  if (!holds) {
    fprintf(stderr, "mistakes.c:%d: %s\n", line, out ? out : "no message");
    exit(1);
  }
  choir_free(out);
  out = NULL;
}

#define WANT(result, call) check((call) == (result) && ((result) == CHOIR_OK || out), __LINE__)

static void all_closed(choir_node n) {
  WANT(CHOIR_CLOSED, choir_set_schema(n, "{}", &out));
  WANT(CHOIR_CLOSED, choir_add_rows(n, "shop", "{}", "", &out));
  WANT(CHOIR_CLOSED, choir_predict(n, "purchase", row, &out));
  WANT(CHOIR_CLOSED, choir_infer(n, "purchase", "{}", &out));
  WANT(CHOIR_CLOSED, choir_feedback(n, "purchase", "{}", &out));
  WANT(CHOIR_CLOSED, choir_train_now(n, &out));
  WANT(CHOIR_CLOSED, choir_pause(n, &out));
  WANT(CHOIR_CLOSED, choir_resume(n, &out));
  WANT(CHOIR_CLOSED, choir_status(n, &out));
  WANT(CHOIR_CLOSED, choir_enrol_node(n, "", &out));
  WANT(CHOIR_CLOSED, choir_work(n, 1, &out));
  WANT(CHOIR_CLOSED, choir_erase(n, &out));
  WANT(CHOIR_CLOSED, choir_leave(n, &out));
  WANT(CHOIR_CLOSED, choir_close(n, &out));
}

static void all_refuse(const char *bad) {
  choir_node other = 7;
  WANT(CHOIR_ERROR, choir_enrol(bad, bad, &out));
  WANT(CHOIR_ERROR, choir_open(bad, &other, &out));
  check(other == 0, __LINE__);
  WANT(CHOIR_ERROR, choir_set_schema(node, bad, &out));
  WANT(CHOIR_ERROR, choir_add_rows(node, "shop", bad, "", &out));
  WANT(CHOIR_ERROR, choir_add_rows(node, bad, row, bad, &out));
  WANT(CHOIR_ERROR, choir_predict(node, "purchase", bad, &out));
  WANT(CHOIR_ERROR, choir_predict(node, bad, row, &out));
  WANT(CHOIR_ERROR, choir_infer(node, "purchase", bad, &out));
  WANT(CHOIR_ERROR, choir_feedback(node, "purchase", bad, &out));
  check(choir_predict(node, "purchase", bad, NULL) == CHOIR_ERROR, __LINE__);
}

/* Several threads use the node, and close it under each other. */
static void *busy(void *unused) {
  for (choir_result result = CHOIR_OK; result == CHOIR_OK;) {
    check(choir_train_now(node, &out) != CHOIR_ERROR, __LINE__);
    check(choir_status(node, &out) != CHOIR_ERROR, __LINE__);
    check(choir_pause(node, &out) != CHOIR_ERROR, __LINE__);
    check((result = choir_predict(node, "purchase", row, &out)) != CHOIR_ERROR, __LINE__);
    if (++predictions > 400 && choir_close(node, NULL) == CHOIR_OK) closes++;
  }
  return unused;
}

#define WANT_CODE(code, call) check(((call), choir_error_code() == (code)), __LINE__)

static void unenrolled_device(void) {
  choir_node n;
  WANT_CODE(CHOIR_CODE_NONE, choir_open("{\"device\": true, \"dir\": \"phone\"}", &n, &out));
  check(!choir_enrolled(n), __LINE__);
  WANT_CODE(CHOIR_CODE_NOT_ENROLLED, choir_work(n, 1, &out));
  WANT_CODE(CHOIR_CODE_TOKEN, choir_enrol_node(n, "nonsense", &out));
  WANT_CODE(CHOIR_CODE_INVALID, choir_enrol_node(n, NULL, &out));
  WANT_CODE(CHOIR_CODE_NO_MODEL, choir_predict(n, "purchase", row, &out));
  WANT_CODE(CHOIR_CODE_NONE, choir_erase(n, &out));
  WANT_CODE(CHOIR_CODE_NONE, choir_close(n, &out));
  WANT_CODE(CHOIR_CODE_CLOSED, choir_leave(n, &out));
}

int main(int argc, char **argv) {
  check(argc == 3, __LINE__);
  row = argv[2];
  all_closed(0);
  all_closed(UINT64_MAX);
  unenrolled_device();
  WANT(CHOIR_ERROR, choir_open(argv[1], NULL, &out));
  WANT(CHOIR_OK, choir_open(argv[1], &node, &out));
  WANT(CHOIR_OK, choir_predict(node, "purchase", row, &out));
  check(choir_enrolled(node), __LINE__);
  WANT_CODE(CHOIR_CODE_OFFLINE, choir_work(node, 30, &out));
  choir_node second;
  WANT(CHOIR_ERROR, choir_open(argv[1], &second, &out));

  const char *bad[] = {NULL, "", "{", "{\"pages\": }", "{\"no\": 1}", "{\xff\xfe", "{} {}"};
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) all_refuse(bad[i]);

  pthread_t threads[8];
  for (int i = 0; i < 8; i++) check(!pthread_create(&threads[i], NULL, busy, NULL), __LINE__);
  for (int i = 0; i < 8; i++) pthread_join(threads[i], NULL);
  check(closes == 1, __LINE__);

  WANT(CHOIR_OK, choir_open(argv[1], &second, &out));
  all_closed(node); /* the old handle does not name the new node */
  WANT(CHOIR_OK, choir_close(second, &out));
  return 0;
}
