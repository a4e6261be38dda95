package csource

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

const header = `/* Model %s (%s), written by choir model export. Do not edit.
 * C99 without a heap or a C library. Its arrays take %d bytes of stack. */
#ifndef $DECLARED
#define $DECLARED
#ifdef __cplusplus
extern "C" {
#endif

/* One row. Begin with $clear, and set the values that you have. */
typedef struct {
%s} $input;

typedef struct {
%s  int warnings; /* values that were unknown or out of range, and were replaced */
} $answer;

enum {
  $ok,
  $missing, /* a required value is missing */
  $unknown, /* a value is unknown or out of range, and the model refuses it */
  $not_finite /* the model's output is not a number */
};

/* Makes all values missing. */
void $clear($input *in);

/* Returns $ok, and only then the answer is valid. It is reentrant. */
int $predict(const $input *in, $answer *answer);
%s
#ifdef __cplusplus
}
#endif
#endif
`

const labelDeclaration = `
/* Returns the name of a class in UTF-8, or an empty string for any other number. */
const char *$label(int label);
`

// declarations returns the header. stack is in bytes.
func declarations(m *model.Model, fields []field, stack int) string {
	var members strings.Builder
	for _, f := range fields {
		ctype, _, values := f.representation()
		if zone := m.Schema.Zone(); f.Part != "" && zone != "" {
			values += "; in the zone " + quoted(zone)
		}
		if f.Required {
			values += "; required"
		}
		fmt.Fprintf(&members, "  %s%s; /* %s: %s */\n", ctype, f.member, quoted(f.Name), values)
	}
	more := ""
	if m.Schema.LabelColumn().Kind == schemas.Category {
		more = labelDeclaration
	}
	return fmt.Sprintf(header, quoted(m.Name), m.Variant, stack, &members, outputMembers(m), more)
}

// representation returns a member's C type, its missing value, and its values in words.
func (f field) representation() (ctype, missing, values string) {
	switch {
	case f.Hashed:
		return "const char *", "0", "any id; NULL if missing"
	case f.isText():
		return "const char *", "0", categoryComment(f.Categories) + "; NULL if missing"
	case f.Kind == schemas.Boolean:
		return "int ", "-1", "0 or 1; -1 if missing"
	case f.Kind == schemas.ID:
		return "long ", "-1", fmt.Sprintf("%.0f to %.0f; -1 if missing", f.Min, f.Max)
	}
	return "double ", "$nan()", fmt.Sprintf("%v to %v; NaN if missing", f.Min, f.Max)
}

// categoryComment returns the first categories for a comment.
func categoryComment(categories []string) string {
	const maxListed = 12
	var names []string
	for _, name := range categories[:min(len(categories), maxListed)] {
		names = append(names, quoted(name))
	}
	if len(categories) > maxListed {
		names = append(names, fmt.Sprintf("and %d more", len(categories)-maxListed))
	}
	return strings.Join(names, ", ")
}
