package state_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/internal/state"
)

// reviewOf returns a review with the given numbers of nodes and rows, in which the new model beats
// the served one by the given number of standard errors.
func reviewOf(nodes, worse, rows int, errors float64) string {
	// The gains have a standard deviation of about 0.5.
	sum := int64(errors * .5 * 10 * float64(rows) / 100 * eval.Grid)
	ages := fmt.Sprintf("ages { count: %d }", rows) + strings.Repeat(" ages {}", review.Bands-1)
	return fmt.Sprintf(`review { nodes: %d rows: [%s0] models { %s nodes: %[1]d worse_nodes: %[4]d
		gain { count: %d sum: %d squares: %d } } models { %[3]s } }`, nodes,
		strings.Repeat("0, ", review.Bands-1), ages, worse, rows, sum, rows*eval.Grid/4)
}

// withWorseRows sets the total number of rows of the nodes that find the model worse.
func withWorseRows(review string, rows int) string {
	return strings.Replace(review, "gain {", fmt.Sprintf("worse_rows: %d gain {", rows), 1)
}

// The served model has an AUC of 0.5, with 20 good examples.
func TestTheReviewDecidesARelease(t *testing.T) {
	const released, lost = state.RunReleased, state.RunLost
	d := backedByAll(t, "")
	for _, c := range []struct {
		good, margin            int
		review, outcome, reason string
	}{
		{20, 0, reviewOf(8, 0, 100, 1), released, ""}, // only better calibrated
		{17, 0, reviewOf(8, 0, 100, 1), released, ""}, // with 40 positives the AUC is uncertain by 0.079
		{16, 0, reviewOf(8, 0, 100, 1), lost, "0.5000, the new model has 0.4000, which is clearly worse"},
		{30, 0, reviewOf(8, 0, 100, -1), lost, "on the newest 100 validation rows its loss is not lower"},
		{30, 15, reviewOf(8, 0, 100, 1), lost, "not lower by 1.5 standard errors"},
		{30, 15, reviewOf(8, 0, 100, 2), released, ""},
		{20, -5, reviewOf(8, 0, 100, -.3), released, ""},
		{20, -5, reviewOf(8, 0, 100, -1), lost, "higher by 0.5 standard errors or more"},
		{30, 0, reviewOf(8, 4, 100, 3), released, ""},
		{30, 0, reviewOf(8, 5, 100, 3), lost, "clearly worse for 5 of 8 nodes"},
		{30, 0, withWorseRows(reviewOf(8, 2, 100, 3), 50), released, ""},
		{30, 0, withWorseRows(reviewOf(8, 2, 100, 3), 51), lost, "2 of 8 nodes, which have most of"},
		// A review with too few nodes or rows is ignored.
		{19, 0, reviewOf(2, 0, 100, 3), lost, "0.5000, the new model has 0.4750"},
		{19, 0, reviewOf(8, 0, 50, 3), lost, "0.5000, the new model has 0.4750"},
		{30, 0, reviewOf(2, 2, 25, -3), released, ""},
		{30, 0, withWorseRows(reviewOf(2, 2, 25, -3), 25), released, ""},
		{20, 0, "", lost, "0.5000, the new model has 0.5000"},
	} {
		d.good, d.review = c.good, c.review
		d.plan = fmt.Sprintf(`plan { why: "due" margin: %d }`, c.margin)
		d.run(everybody, c.outcome, c.reason)
	}
}

// All nodes compare the models, but many of their rows have an unlisted label and thus no loss.
func TestMissesDoNotCancelTheReview(t *testing.T) {
	d := newRecurring(t, 6, "")
	d.run(everybody, state.RunReleased)
	d.good, d.review = 19, reviewOf(8, 0, 50, 3)
	d.run(everybody, state.RunReleased)
	d.good, d.review = 30, withWorseRows(reviewOf(8, 2, 50, 3), 26)
	d.run(everybody, state.RunLost, "2 of 8 nodes, which have most of")
}
