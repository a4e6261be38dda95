package rowsfile

import (
	"context"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/columntable"
	"choir.example/cmd/choir/internal/interview"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/usererr"
)

// Interview asks about the columns of the shops' files or, without shops, of from.File. It applies
// the answers to `from` and to `exports`, which is nil if the command lacks that flag. It returns
// the message with which the command should end.
func (from *SchemaSource) Interview(
	ctx context.Context, t *cli.Terminal, shops []shopsfile.Shop, exports *ExportsFlag,
) (ending string, err error) {
	if from.Schema != "" {
		return "", usererr.Usage("--interactive drafts a schema, so it cannot be combined with --schema",
			"omit one of them")
	}
	info, err := os.Stat(from.File)
	if err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return "", usererr.Usage("--interactive reads the file several times, but it is a pipe",
			"save the rows to a file")
	}
	flags, err := interview.Run(ctx, interview.Config{In: os.Stdin, Out: t.Err, Given: from.has,
		Label: from.Draft.Label, Confirmed: append(from.Confirmed(), from.Ignore...),
		AskExports: exports != nil && exports.Exports == "",
		Draft: func(flags []interview.Flag) (interview.Draft, error) {
			return from.with(flags).draftQuietly(shops)
		}})
	if err != nil {
		return "", err
	}
	*from = from.with(flags)
	for _, f := range flags {
		if f.Name == "exports" {
			exports.Exports = f.Value
		}
	}
	fmt.Fprintln(t.Err)
	return "\nTo repeat this without questions, run:\n  " + interview.Command(t.Args, flags) + "\n", nil
}

// Confirmed returns the columns that the user has declared to be known at prediction time.
func (from SchemaSource) Confirmed() []string {
	return append(slices.Clip(from.Keep), from.Draft.NodesBy)
}

func (from SchemaSource) draftQuietly(shops []shopsfile.Shop) (d interview.Draft, err error) {
	quiet := &cli.Terminal{Out: io.Discard, Err: io.Discard}
	from.summaries = &d.Files
	from.questions = &d.Questions
	from.Show = func(table *columntable.Table) error {
		d.Table = table
		return nil
	}
	if shops == nil {
		// A party's draft excludes nothing by itself, so the check only supplies proposals.
		from.Review, from.keepLate = SchemaSource.CheckLeakage, true
		_, err = Draft(quiet, from)
	} else {
		_, err = DraftShared(quiet, shops, from)
	}
	return d, err
}

// field returns a pointer to the value of a flag that an interview can set.
func (from *SchemaSource) field(flag string) any {
	return map[string]any{"label": &from.Draft.Label, "positive": &from.Flags.Positive,
		"dates": &from.Flags.Dates, "pending": &from.Pending, "filled": &from.Filled,
		"since": &from.Since, "baskets": &from.Baskets, "time": &from.Time, "key": &from.Key,
		"group": &from.Group, "owner": &from.Owner, "keep": &from.Keep, "ignore": &from.Ignore,
		"kind": &from.Kind, "public-values": &from.PublicValues, "session": &from.Session,
		"event": &from.Event, "search": &from.Search, "label-delay": &from.LabelDelay,
		"cancelled": &from.Cancelled, "guests": &from.Guests, "as-is": &from.Flags.AsIs}[flag]
}

func (from *SchemaSource) has(flag string) bool {
	return !reflect.ValueOf(from.field(flag)).Elem().IsZero()
}

// with returns a copy that has further flags.
func (from SchemaSource) with(flags []interview.Flag) SchemaSource {
	from.Flags = new(*from.Flags)
	for _, f := range flags {
		switch field := from.field(f.Name).(type) {
		case *bool:
			*field = true
		case *string:
			*field = f.Value
		case *[]string:
			*field = append(slices.Clip(*field), f.Value)
		}
	}
	return from
}
