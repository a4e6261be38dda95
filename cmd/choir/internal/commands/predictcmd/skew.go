package predictcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/skew"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/usererr"
)

// minReplacedRows is the number of rows from which replaced values point to a wrong export, rather
// than to a few unusual rows.
const minReplacedRows = 5

// checkSkew compares the whole file with the training rows. Unless --as-is is set, it refuses a
// file in which an important input is misread.
func (o *predictionWriter) checkSkew(ctx context.Context, in *batcher) error {
	findings, err := o.scorer.checkSkew(ctx, o.sampler.Sample(), in.replaced())
	if err != nil {
		err = fmt.Errorf("compare %s with the training rows: %w", in.name, err)
		if !o.asIs {
			return usererr.WithHint(err, "to score the file without this check, add --as-is")
		}
		o.notes = append(o.notes, err.Error())
	}
	var misread []string
	for _, f := range findings {
		if o.asIs || !f.Misread() || in.hasNewOwners(f.Column) {
			o.skewed = append(o.skewed, f)
			continue
		}
		misread = append(misread, f.String()+in.example(f.Column))
	}
	if misread == nil {
		return nil
	}
	return usererr.WithHint(fmt.Errorf("%s differs from the training rows in inputs that the model "+
		"relies on: %s", in.name, strings.Join(misread, "; ")),
		"export the columns, units and spellings of the training rows, or add --as-is if the file is "+
			"right. A column may also be known only after the outcome; "+o.scorer.removeInputHint)
}

// noteSkew names the important inputs in which an accepted file differs from the training rows.
func (o *predictionWriter) noteSkew(t *cli.Terminal, name string) {
	for _, f := range o.skewed {
		fmt.Fprintf(t.Err, "note: %s throughout %s, unlike in the training rows\n", f, name)
	}
	if len(o.skewed) > 0 {
		fmt.Fprintf(t.Err, "hint: that is expected if the file covers only such rows. Otherwise a "+
			"column may be known only after the outcome; %s\n", o.scorer.removeInputHint)
	}
}

// replaced returns the fraction of each column's values that were absent, clipped or unknown.
func (b *batcher) replaced() skew.Replaced {
	all := skew.Replaced{}
	valid := b.rows - b.badRows
	for _, u := range b.unknownValues {
		if u.rows >= minReplacedRows {
			all[u.column] = float64(u.rows) / float64(valid)
		}
	}
	for _, column := range b.absent {
		if valid >= minReplacedRows {
			all[column] = 1
		}
	}
	return all
}

// hasNewOwners reports whether a column names customers that the model does not know. A file may
// well list only those.
func (b *batcher) hasNewOwners(column string) bool {
	k := schemas.FieldIndex(b.schema, column)
	return k >= 0 && b.schema.Columns[k].Owner &&
		slices.ContainsFunc(b.unknownValues, func(u unknownValue) bool { return u.column == column })
}

// example says in parentheses why a column's values were replaced. It returns "" if none were.
func (b *batcher) example(column string) string {
	if slices.Contains(b.absent, column) {
		return " (the column is absent)"
	}
	for _, u := range b.unknownValues {
		if u.column == column {
			return fmt.Sprintf(" (%s, such as line %d: %s)", rowCount(u.rows), u.line, u.reason)
		}
	}
	return ""
}

// checkSkew asks the node to check a sample for the model at the given URL path.
func (s *predictionClient) checkSkew(
	ctx context.Context, path string, q scoring.Request, sample skew.Sample,
) ([]skew.Finding, error) {
	request := scoring.EncodeRequest(q, []schemas.Row{sample.Values})
	body, err := s.send(ctx, http.MethodPost, path+"/skew", "application/octet-stream", request)
	var reply struct{ Skewed []skew.Finding }
	if err == nil {
		err = json.Unmarshal(body, &reply)
	}
	return reply.Skewed, err
}
