package rowsfile

import (
	"cmp"
	"reflect"

	"choir.example/internal/data/infer"
	"choir.example/internal/usererr"
)

// DraftFlags holds the command-line flags that override the choices of a drafted schema. It
// converts to infer.Choices.
type DraftFlags struct {
	Filled     bool     `help:"Predict whether the label's cell has a value, such as a cancellation date." group:"Label and time:"`
	Since      string   `help:"Predict the time from the date in this column to the date in the label. This column becomes the time column." placeholder:"COLUMN" group:"Label and time:"`
	Time       string   `help:"The time column, which says when each prediction is made. A replay also accepts a column of numbers, such as years. Default: the earliest date that most rows have." placeholder:"COLUMN" group:"Label and time:"`
	LabelDelay string   `help:"How long after a row's time its label is final, such as 30d, or 0. Younger rows are stored, but not used for training or evaluation. Required with --filled and --since." placeholder:"DURATION" group:"Label and time:"`
	Ignore     []string `help:"Do not use this column as an input. Can be repeated." placeholder:"COLUMN" sep:"none" group:"Columns:"`
	Keep       []string `help:"Use this column as an input, even if it looks personal, and confirm that it is known at prediction time. Can be repeated." placeholder:"COLUMN" sep:"none" group:"Columns:"`
	Key        []string `help:"A column that identifies each row, or none. Repeat the flag for a key of several columns. Default: inferred." placeholder:"COLUMN" sep:"none" group:"Columns:"`
	Group      string   `help:"The column that identifies rows that belong together, such as the order number, or none. Such rows share their split, and later exports update them together. Default: inferred." placeholder:"COLUMN" group:"Columns:"`
	Inherit    []string `help:"A column whose empty cells take the value from the first row of their group, or none. Can be repeated. Default: inferred." placeholder:"COLUMN" sep:"none" group:"Columns:"`
	Owner      string   `help:"The column with the customer ID, or none. choir data erase uses it to find a customer's rows; it is never a model input. Default: inferred." placeholder:"COLUMN" group:"Customers:"`
	Baskets    bool     `help:"Treat the rows as a purchase log for a recommender. --label is the item, and --owner is the customer. Without customers, --group is the receipt. Default: inferred." group:"Label and time:"`
	Session    string   `help:"The column that identifies a visit, or none. It makes the rows an event log, in which guests need no customer ID. Default: inferred." placeholder:"COLUMN" group:"Event logs:"`
	Event      string   `help:"The column that says what the visitor did, or none. List the values that mean a purchase, as in action=buy,order. Default: inferred." placeholder:"COLUMN[=VALUE,...]" group:"Event logs:"`
	Search     string   `help:"The column with search terms, or none. Their words stay on the node. Default: inferred." placeholder:"COLUMN" group:"Event logs:"`
	History    []string `help:"The entities whose earlier rows become inputs, such as customer,store+item,node, or none. With --horizon, rows are summed by the first. Their ids stay on the node. Default: inferred for forecasts and with --label-delay." placeholder:"ENTITY" group:"Columns:"`
	Horizon    string   `help:"How far ahead to forecast time series, or the totals of order lines: a number of steps, or a duration such as 7d. Default: one step in choir try and in a replay." placeholder:"N" group:"Label and time:"`
	Step       string   `help:"The period by which a forecast sums the rows: 1h, 1d, 7d or month. Default: the step of the series, or 1d for order lines." placeholder:"DURATION" group:"Label and time:"`

	PublicValues []string `help:"Declare this column's values public, such as a catalogue or the names of classes. The schema then also lists those of fewer than three customers. Can be repeated." placeholder:"COLUMN" sep:"none" group:"Columns:"`
	Pending      []string `help:"A value of the label that means that the outcome is not known yet, such as shipped, or none. Can be repeated. Required if --positive chooses among more than two values." placeholder:"VALUE" sep:"none" group:"Label and time:"`
	Cancelled    []string `help:"A status of order lines that are no sales, such as 9, or none. Can be repeated. Required if a purchase log or a forecast from order lines has unknown statuses." placeholder:"VALUE" sep:"none" group:"Columns:"`
	Guests       []string `help:"An id that stands for all guests in the --owner column of every file: 0, -1, a word such as guest, or none. Can be repeated. Required if an id seems to do so." placeholder:"ID" sep:"none" group:"Customers:"`
	Kind         []string `help:"Read a column as numeric, category, id, text, boolean, time or duration. Can be repeated. Default: inferred." placeholder:"COLUMN=KIND" sep:"none" group:"Columns:"`
}

// Given reports whether any of the flags is set.
func (f DraftFlags) Given() bool { return !reflect.ValueOf(f).IsZero() }

// inferOptions returns the options for inferring a schema.
func (from *SchemaSource) inferOptions() infer.JointOptions {
	from.summaries = cmp.Or(from.summaries, new([]infer.Summary))
	return infer.JointOptions{DraftOptions: from.Draft, Choices: infer.Choices(from.DraftFlags),
		AnyTime: from.Dated, Forecast: from.Draft.Assume, Summaries: from.summaries}
}

// refuseUnanswered returns an error if the draft has questions, unless an interview asks them.
func (from SchemaSource) refuseUnanswered(d *infer.Draft) error {
	if from.questions != nil {
		*from.questions = d.Questions
		return nil
	}
	return infer.Unanswered(d.Questions...)
}

// refuseDraftFlags returns an error if a flag would change a draft, although the user has supplied
// a schema. --owner may repeat what the schema says, and a replay orders its rows by --time.
// --keep and --label-delay 0 answer the questions of the leakage check.
func (from SchemaSource) refuseDraftFlags() error {
	flags := from.DraftFlags
	flags.Owner = ""
	if from.Review != nil {
		flags.Keep = nil
		if infer.IsNoDelay(flags.LabelDelay) {
			flags.LabelDelay = ""
		}
	}
	if from.Dated {
		flags.Time = ""
	}
	if !flags.Given() {
		return nil
	}
	return usererr.Usage("--filled, --since, --time, --label-delay, --ignore, --keep, --key, --group, "+
		"--inherit, --history, --horizon, --step, --public-values, --pending, --cancelled, --kind, "+
		"--guests, --baskets, --session, --event and --search change a drafted schema, but not one "+
		"that you supply",
		"make the change in the schema file, or omit --schema")
}
