/* An app with a choir node inside. It takes one command a line from standard input, and prints one
 * line for each: the result's number, and the answer or the error. docs/how-to/embed.md has a session.
 *
 *   cc -I cmd/libchoir examples/app/app.c -L . -lchoir -Wl,-rpath,"$PWD" -o app
 *   ./app '{"name": "till-7", "dir": "till-7"}'
 */
#define _POSIX_C_SOURCE 200809L
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "choir.h"

static const char usage[] = "commands: enrol TOKEN-FILE, open, schema FILE, rows TABLE FILE, "
                            "predict MODEL ROW, infer MODEL REQUEST, feedback MODEL FEEDBACK, "
                            "train, pause, resume, status, close";

/* Returns the text of a file until the next call, or NULL, which the library refuses. */
static const char *file(const char *path) {
  static char *text;
  static size_t room;
  FILE *f = fopen(path, "r");
  if (f == NULL) {
    perror(path);
    return NULL;
  }
  ssize_t length = getdelim(&text, &room, '\0', f);
  fclose(f);
  return length < 0 ? NULL : text;
}

/* Cuts the first word off a line. */
static char *word(char **line) {
  char *first = *line;
  *line += strcspn(first, " ");
  if (**line != '\0') *(*line)++ = '\0';
  return first;
}

/* Returns -1 for an unknown command. */
static choir_result run(const char *config, choir_node *node, char *rest, char **out) {
  const char *command = word(&rest);
  if (!strcmp(command, "enrol")) return choir_enrol(config, file(rest), out);
  if (!strcmp(command, "open")) {
    choir_close(*node, NULL);
    return choir_open(config, node, out);
  }
  if (!strcmp(command, "schema")) return choir_set_schema(*node, file(rest), out);
  if (!strcmp(command, "train")) return choir_train_now(*node, out);
  if (!strcmp(command, "pause")) return choir_pause(*node, out);
  if (!strcmp(command, "resume")) return choir_resume(*node, out);
  if (!strcmp(command, "status")) return choir_status(*node, out);
  if (!strcmp(command, "close")) return choir_close(*node, out);

  const char *name = word(&rest);
  if (!strcmp(command, "rows")) return choir_add_rows(*node, name, file(rest), "", out);
  if (!strcmp(command, "predict")) return choir_predict(*node, name, rest, out);
  if (!strcmp(command, "infer")) return choir_infer(*node, name, rest, out);
  if (!strcmp(command, "feedback")) return choir_feedback(*node, name, rest, out);
  return -1;
}

int main(int argc, char **argv) {
  if (argc != 2) {
    fprintf(stderr, "usage: app CONFIGURATION\n%s\n", usage);
    return 2;
  }
  choir_node node = 0;
  char *line = NULL;
  size_t room = 0;
  while (getline(&line, &room, stdin) > 0) {
    char *out = NULL;
    line[strcspn(line, "\n")] = '\0';
    choir_result result = run(argv[1], &node, line, &out);
    for (char *end = out; end != NULL && (end = strchr(end, '\n')) != NULL;) *end = ' ';
    printf("%d %s\n", result, result < 0 ? usage : out != NULL ? out : "ok");
    fflush(stdout);
    choir_free(out);
  }
  free(line);
  return choir_close(node, NULL) == CHOIR_ERROR;
}
