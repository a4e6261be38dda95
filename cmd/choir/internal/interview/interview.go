// Package interview implements --interactive. It asks the owner of some files what only they can
// know, and turns each answer into a flag. The command then runs as if it had been given those
// flags, so the printed command repeats the result.
package interview

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/columntable"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
)

// Flag is a command-line flag. The value of a boolean flag is empty.
type Flag struct{ Name, Value string }

// Draft is the result of drafting a schema.
type Draft struct {
	Files []infer.Summary    // nil if the files could not be read
	Table *columntable.Table // nil if the draft failed

	Questions []infer.Question // what the command would refuse to guess
}

// Config describes the command that asks.
type Config struct {
	In  io.Reader
	Out io.Writer
	// Given reports whether the command line has a flag. Its question is then skipped.
	Given     func(flag string) bool
	Label     string   // the value of --label
	Confirmed []string // the columns that need no question
	// AskExports is true if the command has --exports, and was not given it.
	AskExports bool
	// Draft drafts the schema with further flags, and prints nothing.
	Draft func([]Flag) (Draft, error)
}

type interview struct {
	Config
	prompt
	flags   []Flag
	current Draft // the draft with `flags`
}

// Run asks the questions, and returns the flags that the answers amount to.
func Run(ctx context.Context, c Config) ([]Flag, error) {
	v := &interview{Config: c, prompt: prompt{bufio.NewReader(c.In), c.Out, ctx.Done()}}
	if err := v.start(); err != nil {
		return nil, err
	}
	for _, question := range []func() ([]Flag, error){
		v.askLabel, v.askPending, v.askTime, v.askLateTime, v.askSession, v.askEvent, v.askSearch,
		v.askKey, v.askGroup, v.askCustomer, v.askGuests, v.askDelay, v.askInputs,
		v.askCancelled, v.askPersonal, v.askAsIs,
	} {
		if err := v.settle(question); err != nil {
			return nil, err
		}
	}
	exports, err := v.askExports() // does not change the draft
	return append(v.flags, exports...), err
}

// start reads the files, and lists their columns by number.
func (v *interview) start() (err error) {
	v.current, err = v.Draft(nil)
	if errors.Is(err, schemas.ErrDates) && !v.Given("dates") {
		v.explain(err)
		order, err := v.ask(question{text: "Are the dates day-first or month-first?",
			words: []string{schemas.DatesDayFirst, schemas.DatesMonthFirst}})
		if err != nil {
			return err
		}
		v.flags = flagsFor("dates", order)
	}
	if v.flags != nil {
		v.current, err = v.Draft(v.flags)
	}
	if v.current.Files == nil {
		return err
	}
	list := cli.NewDataTable("#", "COLUMN", "EXAMPLES")
	for i, c := range v.current.Files {
		list.Add(position(v.columns(nil), i), c.Name, v.examples(c.Examples))
	}
	if err := list.Print(v.Out, ""); err != nil {
		return err
	}
	_, err = fmt.Fprintln(v.Out, "Answer with names or numbers. Enter accepts the proposal in brackets.")
	return err
}

func (v *interview) examples(cells []string) string {
	if !cli.IsTerminal(v.Out) {
		return ""
	}
	return columntable.Examples(cells)
}

// settle repeats a question until its answer gives a draft. It gives up if the same answer fails
// twice, because the cause then lies elsewhere.
func (v *interview) settle(question func() ([]Flag, error)) error {
	var failed []Flag
	for {
		answer, err := question()
		if err != nil || answer == nil && v.current.Table != nil {
			return err
		}
		next, err := v.Draft(slices.Concat(v.flags, answer))
		if err == nil {
			v.flags, v.current = append(v.flags, answer...), next
			return nil
		}
		if slices.Equal(answer, failed) {
			return err
		}
		v.explain(err)
		failed = answer
	}
}

func flagsFor(name string, values []string) (flags []Flag) {
	for _, value := range values {
		flags = append(flags, Flag{name, value})
	}
	return flags
}

// Command returns the command line that gives the same result without questions.
func Command(args []string, flags []Flag) string {
	words, end := []string{"choir"}, slices.Index(append(slices.Clip(args), "--"), "--")
	for _, arg := range args[:end] {
		if name, _, _ := strings.Cut(arg, "="); name != "--interactive" {
			words = append(words, arg)
		}
	}
	for _, f := range flags {
		switch {
		case f.Value == "":
			words = append(words, "--"+f.Name)
		case strings.HasPrefix(f.Value, "-"):
			words = append(words, "--"+f.Name+"="+f.Value)
		default:
			words = append(words, "--"+f.Name, f.Value)
		}
	}
	words = append(words, args[end:]...)
	for i, word := range words {
		words[i] = cli.ShellQuote(word)
	}
	return strings.Join(words, " ")
}
