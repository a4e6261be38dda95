package upcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	"choir.example/internal/protocol/alertcode"
	"choir.example/node"
)

// terms holds what an owner agrees to by joining a job, apart from the columns in its schema.
type terms struct {
	Purpose       string            `json:"purpose"`
	Privacy       mechanism.Privacy `json:"privacy"`
	MinimumCohort uint32            `json:"minimum_cohort"`
}

// check validates terms from a file. t may be nil.
func (t *terms) check() error {
	if t == nil {
		return nil
	}
	return mechanism.CheckMasks(t.Privacy)
}

// describeReleases says what other parties learn from the releases of a job. t may be nil.
func (t *terms) describeReleases(table *schemas.Schema) []string {
	const shared = "every party receives each model, with the schema's values and column statistics"
	if t != nil && t.Privacy.Protects() {
		return []string{shared, "epsilon bounds what they reveal about rows, except for the schema"}
	}
	lines := []string{shared,
		"a model can reveal the rows that trained it, even with secure aggregation or after an erasure"}
	if table.Problem() == schemas.Texts {
		return []string{shared, job.TextDisclosure}
	}
	if table.Problem() == schemas.Events {
		return append(lines, "an event model shows how many visitors chose each item over all parties, "+
			"and which items follow each other; it contains no session id and no search term",
			"after an erasure, the counts that fall between two releases show what that visitor chose")
	}
	if table.Problem().UsesLog() || schemas.PurchaseHistory(table) != nil {
		lines = append(lines, "a basket model shows the exact number of customers per item over all "+
			"parties, and which items sell together",
			"after an erasure, the counts that fall between two releases show what that customer bought")
	}
	return lines
}

// describeImports says what the job's table holds back or stores.
func describeImports(table *schemas.Schema) (lines []string) {
	if label := table.LabelColumn(); schemas.HasPending(label) {
		lines = append(lines, "rows with a pending label are stored, but do not train ("+
			rowsfile.ColumnValues(label)+")")
	}
	for _, c := range table.Columns {
		if schemas.KeepsID(&c) {
			lines = append(lines, "the ids in "+c.Name+" are stored to name forecasts, and stay on this node")
		}
	}
	return lines
}

// describeLog discloses the prediction log of the job's table, if it has one.
func (j invitedJob) describeLog(table *schemas.Schema) []string {
	if !schemas.LogsPredictions(table) {
		return nil
	}
	lines := []string{"inputs and predictions are kept sealed on this node, for 90 days plus any " +
		"label delay", "anyone who may predict can fill the log"}
	if table.Problem() == schemas.Totals {
		lines = append(lines, "forecasts are logged by series, step and lead time")
	} else if slices.ContainsFunc(table.Columns, func(c schemas.Column) bool { return c.Owner }) {
		named := "an owner"
		if records.KindOf(table).HasID() {
			named += " or a stored " + predictionlog.RecordName(table)
		}
		lines = append(lines, "only requests that name "+named+" are logged")
	}
	if j.ownPolicy() == (node.Policy{}) {
		lines = append(lines, "the coordinators may learn the names of inputs that change after a "+
			"prediction")
	}
	return append(lines, "to turn it off, remove logPredictions from a copy of the job's "+
		invitedSchemaFile+" and run choir data schema FILE")
}

// policy returns the strictest policy that allows all of the invitation's jobs. If they have no
// protection in common, the result is zero, so that the node keeps reporting its live metrics.
func (inv invitation) policy() (p node.Policy) {
	if inv.Terms == nil {
		return p
	}
	masks, cohort := mechanism.MasksOf(inv.Terms.Privacy), inv.Terms.MinimumCohort
	user, private, ownNoise := inv.Terms.Privacy.User, true, true
	var epsilon, delta float64
	for _, j := range inv.jobs() {
		t := cmp.Or(j.Terms, &terms{})
		own := mechanism.MasksOf(t.Privacy)
		masks.On, cohort = masks.On && own.On, min(cohort, t.MinimumCohort)
		masks.HideAmong = min(masks.HideAmong, own.HideAmong)
		masks.Colluders = min(masks.Colluders, own.Colluders)
		private = private && t.Privacy.Protects() && t.Privacy.User == user
		ownNoise = ownNoise && !mechanism.SharesNoise(t.Privacy)
		epsilon, delta = epsilon+t.Privacy.Epsilon, max(delta, t.Privacy.Delta)
	}
	if masks.On {
		p.Updates, p.HideAmong, p.MinimumCohort = mechanism.Masked, masks.HideAmong, cohort
		p.Colluders = cmp.Or(mechanism.Colluders(masks.Colluders), mechanism.NoColluders)
	}
	if private {
		p.Protect, p.User, p.MinimumCohort = mechanism.Example, user, cohort
	}
	// A node charges more than the stated epsilon for shared noise, so that limit would exclude it.
	if private && ownNoise {
		p.Epsilon, p.Delta = epsilon, delta
	}
	return p
}

// weakenedJob names a job whose masks or differential privacy the policy cannot require, because
// another job lacks them. It returns "" if there is none.
func (inv invitation) weakenedJob() string {
	common := inv.policy()
	for _, j := range inv.jobs() {
		if own := j.ownPolicy(); own.Updates != common.Updates || own.Protect != common.Protect {
			return j.Job
		}
	}
	return ""
}

func (j invitedJob) ownPolicy() node.Policy { return invitation{invitedJob: j}.policy() }

// statement is an invitation's terms as choir join shows them.
type statement struct {
	Name   string         `json:"name"`
	Jobs   []jobStatement `json:"jobs"`
	Policy node.Policy    `json:"policy"`
	// Weakened is the result of invitation.weakenedJob.
	Weakened string `json:"weakened_job,omitempty"`
}

type jobStatement struct {
	Job           string   `json:"job"`
	Purpose       string   `json:"purpose"`
	Label         string   `json:"label"`
	Inputs        []string `json:"inputs"`
	OtherColumns  []string `json:"other_columns"` // stored, but neither inputs nor their sources
	Shareable     []string `json:"shareable"`     // columns whose new values the node proposes
	Protection    string   `json:"protection"`
	MinimumCohort uint32   `json:"minimum_cohort"` // 0 if the invitation does not state it

	Derived  []derivation `json:"derived"`
	Releases []string     `json:"releases"` // what other parties learn from releases

	PredictionLog []string `json:"prediction_log,omitempty"`
	Imports       []string `json:"imports,omitempty"`
	AlertCodes    []string `json:"alert_codes,omitempty"` // what a masked node reports
}

// statement derives what the owner reads from what the node applies, so the two cannot differ.
func (inv invitation) statement() (statement, error) {
	out := statement{Name: inv.Name, Policy: inv.policy(), Weakened: inv.weakenedJob()}
	for _, j := range inv.jobs() {
		table, err := j.table()
		if err != nil {
			return out, err
		}
		s := jobStatement{Job: j.Job, Label: table.Label, OtherColumns: []string{},
			Shareable: []string{}, Derived: derivations(table), Releases: j.Terms.describeReleases(table)}
		s.PredictionLog, s.Imports = j.describeLog(table), describeImports(table)
		if j.Terms != nil {
			s.Purpose, s.MinimumCohort = j.Terms.Purpose, j.Terms.MinimumCohort
			s.Protection = job.DescribeProtection(j.Terms.Privacy)
		}
		if own := j.ownPolicy(); own.Updates != "" && own.Protect == "" {
			s.AlertCodes = alertcode.All()
		}
		for _, c := range schemas.WithHistoryColumns(table).Columns {
			uses := func(d derivation) bool { return slices.Contains(d.From, c.Name) }
			if !c.Feature() && !slices.ContainsFunc(s.Derived, uses) {
				s.OtherColumns = append(s.OtherColumns, c.Name)
			} else if c.Feature() && c.Name != table.Label {
				s.Inputs = append(s.Inputs, c.Name)
			}
			if c.Shareable && j.ownPolicy() == (node.Policy{}) {
				s.Shareable = append(s.Shareable, c.Name)
			}
		}
		out.Jobs = append(out.Jobs, s)
	}
	return out, nil
}

func (s statement) String() string {
	var b strings.Builder
	line := func(title, text string) {
		fmt.Fprintf(&b, "  %-15s %s\n", title, format.OneLine(cmp.Or(text, "not stated")))
	}
	for _, j := range s.Jobs {
		fmt.Fprintf(&b, "Terms for node %s in job %s:\n", s.Name, j.Job)
		line("purpose", j.Purpose)
		line("label", j.Label)
		line("inputs", strings.Join(j.Inputs, ", "))
		for _, d := range j.Derived {
			line("derived", d.String())
		}
		if len(j.OtherColumns) > 0 {
			line("other columns", strings.Join(j.OtherColumns, ", ")+" (stored here, but not inputs)")
		}
		if len(j.Shareable) > 0 {
			line("shareable", strings.Join(j.Shareable, ", ")+" (frequent new values are sent to the "+
				"coordinators, and cannot be erased from their log)")
		}
		for _, text := range j.Imports {
			line("imports", text)
		}
		for _, text := range j.PredictionLog {
			line("prediction log", text)
		}
		for _, text := range j.Releases {
			line("releases", text)
		}
		line("protection", j.Protection)
		if len(j.AlertCodes) > 0 {
			line("alert codes", strings.Join(j.AlertCodes, ", ")+" (open alerts are reported with "+
				"their table or model, and nothing else; report: false stops them, and a node that was "+
				"masked before version 7 sends them only with alert_codes: true)")
		}
		if j.MinimumCohort > 0 {
			line("minimum cohort", format.Count(j.MinimumCohort, "node"))
		}
	}
	if s.Weakened != "" {
		fmt.Fprintf(&b, "Warning: the other jobs can reveal what the protection of job %s hides.\n",
			s.Weakened)
	}
	if s.Policy == (node.Policy{}) {
		b.WriteString("Joining stores no policy, so the node accepts any job of this federation.\n")
		return b.String()
	}
	b.WriteString("Joining stores this policy, and the node then refuses weaker jobs:\n  " +
		policyLine(s.Policy))
	if s.Policy.Protect != "" && s.Policy.Epsilon == 0 {
		b.WriteString("The policy does not limit epsilon, because shared noise relies on other nodes.\n")
	}
	if s.Policy.Updates != "" && s.Policy.Peers == "" {
		b.WriteString("A dishonest organiser could still read this node's updates by enrolling nodes " +
			"of its own.\nTo prevent that, pin the other parties' keys with --peers FILE; see " +
			"docs/how-to/parties.md.\n")
	}
	return b.String()
}

// policyLine returns a policy as a line of a node's configuration file.
func policyLine(p node.Policy) string {
	text, _ := yamlfile.Inline(p) // cannot fail: a policy has only strings and finite numbers
	return "policy: " + text + "\n"
}
