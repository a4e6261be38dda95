package rowsfile

// DraftFlags holds the command-line flags that override the choices of a drafted schema. It
// converts to infer.Choices.
type DraftFlags struct {
	Filled     bool     `help:"Predict whether the label's cell has a value, such as a cancellation date."`
	Since      string   `help:"Predict the time from the date in this column to the date in the label. This column becomes the time column." placeholder:"COLUMN"`
	Time       string   `help:"The time column, which says when each prediction is made. A replay also accepts a column of numbers, such as years. Default: the earliest date that most rows have." placeholder:"COLUMN"`
	LabelDelay string   `help:"How long after a row's time its label is final, such as 30d. Younger rows are stored, but not used for training or evaluation." placeholder:"DURATION"`
	Ignore     []string `help:"Do not use this column as an input. Can be repeated." placeholder:"COLUMN" sep:"none"`
	Keep       []string `help:"Use this column as an input, although it would be ignored. Can be repeated." placeholder:"COLUMN" sep:"none"`
	Key        []string `help:"A column that identifies each row, or none. Repeat the flag for a key of several columns. Default: inferred." placeholder:"COLUMN" sep:"none"`
	Group      string   `help:"The column that identifies rows that belong together, such as the order number, or none. Such rows share their split. Default: inferred." placeholder:"COLUMN"`
	Inherit    []string `help:"A column whose empty cells take the value from the first row of their group, or none. Can be repeated. Default: inferred." placeholder:"COLUMN" sep:"none"`
	Owner      string   `help:"The column with the customer ID, or none. choir data erase uses it to find a customer's rows; it is never a model input. Default: inferred." placeholder:"COLUMN"`
}
