package reasons

import (
	"iter"
	"regexp"
	"strings"
)

// NO STRING IN THIS FILE MAY BE REWORDED. It holds the sentences that were stored without a
// code, and those that replaying the log must reproduce exactly. This is the only file that
// inspects the text of a message. To change the text that users see, edit texts.go.

// frozen maps reason codes to the sentences that are stored on disk and sent to other machines.
// Their wording must never change, because replay and Decode depend on it. Each %s is replaced by
// an argument of the reason.
var frozen = map[Code]string{
	TrainingDiverged: "its training diverged",

	NoTable:          "it has no table %s",
	NoColumn:         "its table %s has no column %s",
	UnsuitableColumn: "its column %s %s",

	PolicyCohort:  "its owner's policy wants a minimum_cohort of %s, and the job has %s",
	QueriesOff:    "its owner has not set queries: exact in node.yaml",
	ReportsOff:    "its owner has set report: false, which stops queries too",
	RowsProtected: "it protects its rows by masks or noise, which exact answers would undo",

	FetchesEncoder: "it fetches the encoder",
	EncodesTexts:   "it is still encoding its texts",

	SawFork: "it has seen a fork of the audit log",

	DoesWorse: "it does worse on the node's validation rows than the release in use",

	TaskFailed: "the node could not complete its task; run choir node status on the node " +
		"for details",
	TrainerFailed: "the node's trainer failed; see the node's log, or run choir node status on " +
		"the node",
	TrainerFailedShared: "the node's trainer failed; see the node's log, or run choir job show as " +
		"an operator (it shows the trainer's last output if a coordinator received it)",
	BadPeersFile: "the node's peers file cannot be used; run choir node status on the node " +
		"for details",

	AwaitsApproval: "waits for an officer's approval%s: choir job approve %s",
	AwaitsPeriod:   "an update ended its run, and a private job has one run in each period",
	AwaitsEncoder: "waits for nodes to fetch the encoder and encode their texts: %s are ready, " +
		"%s are at it",

	OnHold:           "on hold: %s",
	BaselineRecalled: "release %s of %s was recalled; %s",
	BaselineDeleted:  "release %s of %s has no files to compare with; %s",
	BaselineIsCanary: "release %s of %s is a canary; promote it or roll it back",
	BaselineIsNewer:  "release %s of %s came after this run began, and stays",
	BaselineNotPrivate: "release %s of %s is not private, so the job neither starts from it nor " +
		"competes with it; stop any job that releases this model without privacy, and roll back " +
		"to a private release or submit a new job",
	BaselineOtherSchema: "release %s of %s has another schema, so the job cannot compare with " +
		"it; %s",
	BaselineOtherArchitecture: "release %s of %s has another architecture, so the job cannot " +
		"start from it; %s",
	BaselineHalted: "release %s of %s is of job %s, which an officer halted; replace it or have " +
		"it approved",
	NeedsStatistics: "it must train anew, and its terms allow no new statistics; ask for them " +
		"with choir job update %s FILE --renew-statistics",

	FixRollBackOr: "roll back to a release that fits this job, or %s",
	FixSubmit:     "submit a new job",
	FixUpdate:     "change the job with choir job update",
	FixRetrain:    "to train anew, change a setting with choir job update %s FILE",
	FixMoreRounds: "add rounds with choir job continue %s --rounds N",
	FixWholeSets: "the fixed sets of %s are not whole: start their members, or if some are " +
		"gone for good, revoke those and see choir job regroup %s",
	FixAwaitNodes: "it waits for %s: nodes stop counting after %s, or at once by choir " +
		"cluster revoke NAME",

	NotReleased:       "the release before stays: %s",
	NoMetric:          "the validation rows gave no %s of the new model",
	NotBetter:         "%s %s, the new model has %s",
	TooFewReviews:     "the new model must win clearly, and too few nodes have compared it row by row",
	WorseForNodes:     "the new model is clearly worse for %s of %s nodes; %s",
	LossNotLower:      "%s; on the newest %s validation rows its loss is %s",
	MetricDegraded:    "%s, which is clearly worse, although its loss is not",
	DiffersFromServed: "within nodes, the new model's %s is %s than that of the release in use",
	GainTooSmall:      "%s, and its loss is %s",
	TooFewBackers: "only %s of the %s nodes behind it have judged the " +
		"new model, and half must; %s",
	WorseForRows: "the new model is clearly worse for %s of %s nodes, which have most of the %s " +
		"judged rows; %s",

	RunFailed:      "its run failed: %s",
	RunsFailed:     "%s runs in a row failed, the last: %s",
	RoundAbandoned: "round %s abandoned after %s attempts: %s",
	RoundVoid:      "round %s is void: %s",
	RoundsVoid:     "%s rounds in a row are void, the last is round %s: %s",
	NoRoundClosed:  "no training round closed; round %s, the last, is void: %s",
	QueryCohort:    "%s, and the query needs %s",

	WrongRole:       "%s may not call %s",
	UnknownPath:     "unknown path %s; /v2/openapi.json lists all paths",
	AwaitsEnrolment: "it waits for a coordinator to enrol it: %s",
}

// These sentences appear in a job's status. Every version of the CLI recognises them by their exact
// text, so they must not change.
const (
	RunIsDue  = "it is due"
	TrialLost = "after the lost trial, the job goes on with the rows that its release learnt from"
)

// legacy is the code given to a sentence that was received or stored without a code.
const legacy Code = "LEGACY"

// A sentence without a code is recognised by its prefix, or by a phrase anywhere in it.
var (
	prefixes = map[Code]string{
		OnHold:        "on hold",
		NotReleased:   "the release before stays: ",
		AwaitsEncoder: "waits for nodes to fetch the encoder",
	}
	phrases = map[Code]string{
		TrainingDiverged: "diverged",
		StepDiverged:     "diverged",
		NoTable:          "has no table",
		NoColumn:         "has no column",
		UnsuitableColumn: "its column ",
		PolicyCohort:     "minimum_cohort of",
		QueriesOff:       "has not set queries: exact",
		ReportsOff:       "has set report: false",
		RowsProtected:    "protects its rows",
		QueryCohort:      "the query needs",
		AwaitsApproval:   "choir job approve",
	}
	roundAbandoned = regexp.MustCompile(`(?s)^round (\d+) abandoned after (\d+) attempts: (.*)`)
)

// Decode converts a sentence that was stored or sent without a code to a Reason. It returns nil for
// an empty sentence.
func Decode(sentence string) *Reason {
	if sentence == "" {
		return nil
	}
	for _, code := range []Code{FetchesEncoder, EncodesTexts, SawFork, DoesWorse} {
		if sentence == frozen[code] {
			return &Reason{Code: code, Text: sentence}
		}
	}
	if m := roundAbandoned.FindStringSubmatch(sentence); m != nil {
		return &Reason{RoundAbandoned,
			[]*Reason{Plain(m[1]), Plain(m[2]), {Code: legacy, Text: m[3]}}, sentence}
	}
	return &Reason{Code: legacy, Text: sentence}
}

func legacyMatches(sentence string, code Code) bool {
	return prefixes[code] != "" && strings.HasPrefix(sentence, prefixes[code]) ||
		phrases[code] != "" && strings.Contains(sentence, phrases[code])
}

// DecodeWarning recovers the kind and the column of a validation warning that was stored as text
// only. A column name may contain any character, so it cannot be parsed out of the text.
// DecodeWarning searches the text for each of the given column names instead.
func DecodeWarning(text string, columns iter.Seq[string]) (w Warning) {
	for column := range columns {
		if len(column) > len(w.Column) && strings.Contains(text, ": column "+column+": ") {
			w.Column = column
		}
	}
	switch {
	case strings.Contains(text, "times larger"):
		w.Code = NumbersLarger
	case strings.Contains(text, "times smaller"):
		w.Code = NumbersSmaller
	}
	return w
}

var missingPin = regexp.MustCompile(`the node's owner pins peers|(; the peers file of [^;)]+)`)

// MissingPins finds the exclusions for pins in an attempt's reason, which package secagg words
// without a code. Each result is a message suffix that names a peers file, or "" if it is unknown.
func MissingPins(text string) (clauses []string) {
	for _, match := range missingPin.FindAllStringSubmatch(text, -1) {
		clauses = append(clauses, match[1])
	}
	return clauses
}
