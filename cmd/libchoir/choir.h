/* libchoir embeds a complete choir node in your program. It opens no listening socket.
 * docs/how-to/embed.md explains how to build it and lists the configuration keys.
 *
 * Strings   All strings are NUL-terminated UTF-8. The library copies its arguments and retains no
 *           pointers.
 * Results   Each call returns a choir_result and sets *out to an error message, to a JSON result,
 *           or to NULL if the call succeeds without a result. You own that string and must free it
 *           with choir_free. Pass NULL as out to ignore it.
 * Threads   Any thread may call any function at any time, except from a signal handler. Calls
 *           block, so do not make them on a UI thread.
 * Errors    A NULL string, a closed or invalid handle, or malformed JSON returns an error.
 * Process   The library contains a Go runtime. Do not dlclose it, and do not call it in a child
 *           process after fork.
 */
#ifndef CHOIR_H
#define CHOIR_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A handle to an open node. It is never 0 and is never reused for another node. */
typedef uint64_t choir_node;

typedef int choir_result;
enum {
  CHOIR_OK = 0,
  CHOIR_ERROR = 1,        /* *out describes the error */
  CHOIR_NOT_ENROLLED = 2, /* from choir_open or choir_work: enrol the node first */
  CHOIR_CLOSED = 3        /* the handle does not refer to an open node */
};

/* The cause of an error, in more detail than a choir_result. Later versions may add codes. */
typedef int choir_code;
enum {
  CHOIR_CODE_NONE = 0,
  CHOIR_CODE_INTERNAL = 1,     /* any other error, such as a full disk */
  CHOIR_CODE_NOT_ENROLLED = 2, /* also after expiry: get a token and enrol */
  CHOIR_CODE_CLOSED = 3,
  CHOIR_CODE_INVALID = 4,      /* an argument or the configuration is wrong */
  CHOIR_CODE_OFFLINE = 5,      /* no coordinator is available: try again later */
  CHOIR_CODE_TOKEN = 6,        /* the token is malformed, expired, used or for another role */
  CHOIR_CODE_REVOKED = 7,      /* an operator has revoked the node */
  CHOIR_CODE_WRONG_KEY = 8,    /* "key" does not open the directory */
  CHOIR_CODE_NO_MODEL = 9      /* the node does not serve the model yet */
};

/* Returns the code of this thread's last call that returned a choir_result. */
choir_code choir_error_code(void);

/* Enrols the node in the token's federation. config is JSON and must contain at least
 * {"name": "till-7", "dir": "/data/choir"}. token is the output of choir token create.
 * The call needs network access, times out after a minute, and is safe to retry. */
choir_result choir_enrol(const char *config, const char *token, char **out);

/* Starts an enrolled node in the background and stores its handle in *node (0 on error). It needs
 * no network access: stored releases can make predictions as soon as the call returns. Only one
 * node at a time can open a directory. A device, {"device": true, "dir": "/data/choir"}, also opens
 * before enrolment, and uses the network only while it enrols, works or leaves. */
choir_result choir_open(const char *config, choir_node *node, char **out);

/* Like choir_enrol, for an open node. A device whose membership has expired keeps its data. */
choir_result choir_enrol_node(choir_node node, const char *token, char **out);

/* Returns 1 if the node is open and enrolled, and 0 otherwise. Only choir_work detects expiry. */
int choir_enrolled(choir_node node);

/* Trains, and fetches releases and orders, until nothing is left to do ("done") or the time is up.
 * Pausing, closing, enrolling, erasing, leaving or another choir_work interrupts the call. A node
 * that is paused or outside its hours does not train, and "resting" gives the reason.
 * Result: {"updates": 1, "releases": 0, "done": true} */
choir_result choir_work(choir_node node, int seconds, char **out);

/* Destroys all rows and everything derived from them. It needs no network. The schemas, releases,
 * enrolment and privacy ledger stay. */
choir_result choir_erase(choir_node node, char **out);

/* Withdraws the node from its federation, and destroys its identity and models. The rows stay. A
 * device can then enrol again. Without a network, the call fails and changes nothing. */
choir_result choir_leave(choir_node node, char **out);

/* Interrupts choir_work, waits for other calls in progress and stops the node. The handle is closed
 * even if the call fails. */
choir_result choir_close(choir_node node, char **out);

/* Creates the table that a schema names, or extends that table's schema. schema is the text of a
 * schema file, in YAML or JSON. Setting the same schema again has no effect. */
choir_result choir_set_schema(choir_node node, const char *schema, char **out);

/* Stores a batch of up to 10,000 rows and 8 MiB, durably and atomically. rows is either JSON Lines
 * or CSV with a header. key is an idempotency key: a batch is stored only once per key, so the call
 * is safe to retry. If key is "" and the table has no key column, identical batches are stored
 * only once.
 * Result: {"table": "shop", "added": 2, ...} */
choir_result choir_add_rows(choir_node node, const char *table, const char *rows, const char *key,
                            char **out);

/* Makes a prediction for one row, such as {"pages": 14, "device": "mobile"}. It fails until the
 * node has a release of the model.
 * Result: {"parameters": {"prediction_id": "...", ...},
 *          "outputs": [{"name": "probability", "data": [0.31], ...}], ...} */
choir_result choir_predict(choir_node node, const char *model, const char *row, char **out);

/* Makes predictions for an Open Inference Protocol request (docs/reference/predictions.md). The
 * request can contain many rows, and can ask for reasons or for a number of recommended items.
 * The result has the same format as for choir_predict. */
choir_result choir_infer(choir_node node, const char *model, const char *request, char **out);

/* Stores the actual outcome of a prediction as a row: {"prediction_id": "...", "outcome": true}.
 * Result: {"examples": 1, ...} */
choir_result choir_feedback(choir_node node, const char *model, const char *feedback, char **out);

/* Marks the device as ready to train, for example while it is charging on Wi-Fi. The node notifies
 * the coordinators immediately and accepts tasks regardless of its training hours, until
 * choir_pause or choir_resume is called. The call neither starts a round nor waits for one. */
choir_result choir_train_now(choir_node node, char **out);

/* Stops training until choir_train_now or choir_resume is called. Training in progress stops before
 * its next step, and the call does not wait for that. A completed update is still delivered.
 * Predictions, adding rows, feedback and downloads of releases continue to work. */
choir_result choir_pause(choir_node node, char **out);

/* Cancels choir_pause or choir_train_now, so that the node follows its training hours again. */
choir_result choir_resume(choir_node node, char **out);

/* Returns the same JSON as choir node status, with keys such as "rows", "models", "doing",
 * "resting" and "sent". */
choir_result choir_status(choir_node node, char **out);

/* Frees a string that was returned in *out. text may be NULL. */
void choir_free(char *text);

#ifdef __cplusplus
}
#endif

#endif
