package tryout

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model/task"
)

// checkLabelVaries returns an error if the mature records, which must not be empty, all have the
// same label. `all` also has the records that the label delay leaves out.
func (c Config) checkLabelVaries(mature, all []*record) error {
	at := c.Schema.LabelPlace()
	differs := func(r *record) bool { return !math.IsNaN(r.row[at]) && r.row[at] != mature[0].row[at] }
	if slices.ContainsFunc(mature, differs) {
		return nil
	}
	problem := fmt.Sprintf("label %s has the same value in all %d rows", c.Schema.Label, len(mature))
	if slices.ContainsFunc(all, differs) {
		return usererr.WithHint(fmt.Errorf("%s that are older than the label delay of %s", problem,
			c.Schema.LabelDelay), "export older rows too, or shorten the label delay")
	}
	return usererr.WithHint(fmt.Errorf("%s, so there is nothing to learn", problem),
		"export rows with other outcomes too, or define the label with --positive and --pending")
}

func isHistory(c schemas.Column) bool { return c.Kind == schemas.Sequence }

// checkLabelKind refuses a label of ids without a history, which no model can predict.
func checkLabelKind(s *schemas.Schema) error {
	if s.LabelColumn().Kind != schemas.ID || slices.ContainsFunc(s.Columns, isHistory) {
		return nil
	}
	return usererr.WithHint(fmt.Errorf("label %s holds ids, or more than %d distinct values, so it "+
		"cannot be predicted as a class", s.Label, schemas.MaxCategories),
		fmt.Sprintf("if it is a number, pass --kind %q, and --pending VALUE for each remark; if it "+
			"names purchased items, pass --baskets", s.Label+"=numeric"))
}

// explainFailure names the column that kept all models from training, and the flag that fixes it.
// The models' own errors speak of settings that the user has not seen.
func explainFailure(s *schemas.Schema, err error) error {
	others := slices.DeleteFunc(slices.Clone(s.FeatureColumns()), isHistory)
	if s.LabelColumn().Kind == schemas.ID && len(others) > 0 {
		if _, err := task.For(s, nil); err != nil {
			return err // it names the column
		}
		return usererr.WithHint(fmt.Errorf("column %s cannot be an input when recommending %s",
			others[0].Name, s.Label), fmt.Sprintf("pass --ignore %q, or move the column to the "+
			"schema's ignore list", others[0].Name))
	}
	return usererr.WithHint(fmt.Errorf("no model can predict %s: %w", s.Label, err),
		"correct a column's kind with --kind COLUMN=KIND, or leave it out with --ignore COLUMN")
}

// describeLabel records what the label's values mean.
func (r *Result) describeLabel(c Config) {
	label := c.Schema.LabelColumn()
	r.Filled, r.Unit, r.Since = label.Filled, label.Duration, label.Since
	r.Positive = label.OneOf
	if label.Kind != schemas.Boolean || label.Filled || label.OneOf != nil {
		return
	}
	for _, file := range c.Files {
		if word := cmp.Or(file.Options.Positive, "true"); !slices.Contains(r.Positive, word) {
			r.Positive = append(r.Positive, word)
		}
	}
}

// LabelNote says what the models predict. It returns "" if the label's name says it all.
func (r *Result) LabelNote() string {
	const probability = "The models predict the probability that %s is %s."
	switch {
	case r.Filled:
		return fmt.Sprintf(probability, r.Label, "filled")
	case slices.Equal(r.Positive, []string{"true"}):
		return fmt.Sprintf(probability, r.Label, "true (yes or 1)")
	case r.Positive != nil:
		return fmt.Sprintf(probability, r.Label, strings.Join(r.Positive, " or "))
	case r.Since != "":
		return fmt.Sprintf("The models predict the %s from %s to %s.", r.Unit, r.Since, r.Label)
	case r.Unit != "":
		return fmt.Sprintf("The models predict %s in %s.", r.Label, r.Unit)
	}
	return ""
}
