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

/* One input row. Call $clear first, then set the values that you have. */
typedef struct {
%s} $input;

typedef struct {
%s  int warnings; /* number of unknown or out-of-range values that were replaced */
} $answer;

enum {
  $ok,
  $missing, /* a required value is missing */
  $unknown, /* the model rejected an unknown or out-of-range value */
  $not_finite /* the model's output is not a number */
};

/* Marks all values as missing. */
void $clear($input *in);

/* Computes a prediction, which is valid only if the result is $ok. Reentrant. */
int $predict(const $input *in, $answer *answer);
%s
#ifdef __cplusplus
}
#endif
#endif
`

const labelDeclaration = `
/* Returns the name of a class in UTF-8, or an empty string if label is not a class. */
const char *$label(int label);
`

// declarations returns the text of the C header. `stack` is the total size in bytes of the local
// arrays in the generated code.
func declarations(m *model.Model, fields []field, stack int) string {
	var members strings.Builder
	for _, f := range fields {
		ctype, _, values := f.representation()
		if zone := m.Schema.Zone(); f.Part != "" && zone != "" {
			values += "; in time zone " + quoted(zone)
		}
		if how := schemas.Derivation(f.Column); how != "" {
			values += "; derived as " + quoted(strings.ReplaceAll(how, `"`, ""))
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

// representation returns a struct member's C type, the C expression for a missing value, and a
// description of the valid values.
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

// categoryComment lists the first few categories, for use in a C comment.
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
