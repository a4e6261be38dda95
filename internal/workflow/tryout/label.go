package tryout

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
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
		"export rows with other outcomes too, or check how the schema defines the label")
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
