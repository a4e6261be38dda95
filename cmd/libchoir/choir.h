/* libchoir: a whole choir node inside your program. It opens no listener.
 * docs/how-to/embed.md says how to build it, and lists the keys of the configuration.
 *
 * Strings   All are UTF-8 and end with NUL. The library copies its arguments and keeps no pointer.
 * Results   Each call returns a choir_result and sets *out: to the message of an error, to the
 *           JSON of an answer, or to NULL if it succeeds without one. You own that string; release
 *           it with choir_free. Pass NULL as out if you want neither.
 * Threads   Any thread may call any function at any time, except from a signal handler. Calls
 *           block, so keep them off the thread of a user interface.
 * Mistakes  NULL for a string, a closed or invented handle and bad JSON give errors.
 * Process   The library holds a Go runtime: do not dlclose it, or call it in a child after fork.
 */
#ifndef CHOIR_H
#define CHOIR_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A handle of an open node. It is never 0, and never used for another node. */
typedef uint64_t choir_node;

typedef int choir_result;
enum {
  CHOIR_OK = 0,
  CHOIR_ERROR = 1,        /* the message says what is wrong */
  CHOIR_NOT_ENROLLED = 2, /* from choir_open: call choir_enrol first */
  CHOIR_CLOSED = 3        /* the handle is not that of an open node */
};

/* Makes the node a member of the token's federation. The configuration is JSON, at least
 * {"name": "till-7", "dir": "/data/choir"}; the token is the text from choir token create.
 * It needs the network, gives up after a minute, and may be repeated. */
choir_result choir_enrol(const char *config, const char *token, char **out);

/* Starts an enrolled node in the background and sets *node, to 0 after an error. It needs no
 * network: stored releases answer as soon as it returns. A directory can be open only once. */
choir_result choir_open(const char *config, choir_node *node, char **out);

/* Waits for calls under way and stops the node. The handle is closed even after an error. */
choir_result choir_close(choir_node node, char **out);

/* Makes the table that a schema names, or lets its schema grow. The schema has the keys of a schema
 * file, as JSON. To set the same one again changes nothing. */
choir_result choir_set_schema(choir_node node, const char *schema, char **out);

/* Stores a batch of up to 10,000 rows and 8 MiB durably: all rows, or none. Rows are JSON objects,
 * one on each line, or CSV with a header. A batch is stored once for each key, so you may repeat
 * a call. With the key "", a table that has no key column takes equal batches for one.
 * Answer: {"table": "shop", "added": 2, ...} */
choir_result choir_add_rows(choir_node node, const char *table, const char *rows, const char *key,
                            char **out);

/* Predicts for one row, such as {"pages": 14, "device": "mobile"}. It fails until the node has a
 * release of the model.
 * Answer: {"parameters": {"prediction_id": "...", ...},
 *          "outputs": [{"name": "probability", "data": [0.31], ...}], ...} */
choir_result choir_predict(choir_node node, const char *model, const char *row, char **out);

/* Predicts for a request of the Open Inference Protocol (docs/reference/predictions.md), which can have many
 * rows, and ask for reasons or a number of items. The answer is that of choir_predict. */
choir_result choir_infer(choir_node node, const char *model, const char *request, char **out);

/* Turns the outcome of a prediction into a stored row: {"prediction_id": "...", "outcome": true}.
 * Answer: {"examples": 1, ...} */
choir_result choir_feedback(choir_node node, const char *model, const char *feedback, char **out);

/* Says that the device is ready, as when it charges on Wi-Fi. The node tells the coordinators at
 * once and takes tasks whatever its hours say, until choir_pause or choir_resume. It starts no
 * round itself, and does not wait for one. */
choir_result choir_train_now(choir_node node, char **out);

/* Stops training until choir_train_now or choir_resume. Training under way stops before its next
 * step; the call does not wait for that. An update that is already made is still delivered.
 * Predictions, rows, feedback and the download of releases go on. */
choir_result choir_pause(choir_node node, char **out);

/* Ends choir_pause and choir_train_now: the node trains within its hours. */
choir_result choir_resume(choir_node node, char **out);

/* Answers with the JSON of choir node status: "rows", "models", "doing", "resting", "sent", ... */
choir_result choir_status(choir_node node, char **out);

/* Releases a string from *out. NULL is allowed. */
void choir_free(char *text);

#ifdef __cplusplus
}
#endif

#endif
