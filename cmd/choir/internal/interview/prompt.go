package interview

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

var errInputEnded = usererr.Usage("the input ended before the last question",
	"run the command in a terminal, or replace --interactive with flags such as --label")

// prompt reads answers line by line.
type prompt struct {
	in          *bufio.Reader
	out         io.Writer
	interrupted <-chan struct{}
}

type question struct {
	text     string
	options  []string // chosen by name, or by their position from 1
	words    []string // further answers, which stand alone and may be abbreviated
	several  bool     // whether the answer may list several options
	proposal []string // the answer to an empty line; nil requires an answer
}

// ask repeats the question until it gets a valid answer.
func (p prompt) ask(q question) ([]string, error) {
	text := q.text
	if q.proposal != nil {
		text += " [" + strings.Join(q.proposal, ", ") + "]"
	}
	for {
		fmt.Fprint(p.out, format.OneLine(text)+" ")
		line, err := p.readLine()
		if err != nil {
			fmt.Fprintln(p.out)
			return nil, err
		}
		if answer := q.parse(line); answer != nil {
			return answer, nil
		}
		valid := q.words
		if q.options != nil {
			valid = append([]string{"a name or number from the list"}, valid...)
		}
		fmt.Fprintf(p.out, "Answer with %s.\n", strings.Join(valid, " or "))
	}
}

func (p prompt) readLine() (string, error) {
	lines := make(chan string, 1)
	go func() {
		line, _ := p.in.ReadString('\n') // empty only at the end of the input
		lines <- line
	}()
	select {
	case <-p.interrupted:
		return "", errors.New("interrupted")
	case line := <-lines:
		if line == "" {
			return "", errInputEnded
		}
		return strings.TrimSpace(line), nil
	}
}

// parse returns the options or the word that a line names, or nil if the line is invalid.
func (q question) parse(line string) (answer []string) {
	if line == "" {
		return q.proposal
	}
	if option := q.find(line); option != "" {
		return []string{option}
	}
	line = schemas.Narrow(line) // as typed with a Chinese input method
	for _, word := range q.words {
		if strings.HasPrefix(word, strings.ToLower(line)) {
			return []string{word}
		}
	}
	parts := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(",、､", r) })
	if len(parts) == 1 {
		parts = strings.Fields(parts[0])
	}
	for _, part := range parts {
		if option := q.find(strings.TrimSpace(part)); !slices.Contains(answer, option) {
			answer = append(answer, option)
		}
	}
	if slices.Contains(answer, "") || len(answer) > 1 && !q.several {
		return nil
	}
	return answer
}

// find returns the option that text names, or "".
func (q question) find(text string) string {
	if slices.Contains(q.options, text) {
		return text
	}
	text = schemas.Narrow(text)
	for _, option := range q.options {
		if infer.SameName(schemas.Narrow(option), text) {
			return option
		}
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > len(q.options) || !numbered(q.options) {
		return ""
	}
	return q.options[n-1]
}

// numbered reports whether positions can name the options, because no option looks like one.
func numbered(options []string) bool {
	return !slices.ContainsFunc(options, func(option string) bool {
		x, err := strconv.ParseFloat(option, 64)
		return err == nil && x <= float64(len(options))
	})
}

// explain says why an answer failed.
func (p prompt) explain(err error) {
	fmt.Fprintf(p.out, "%s\n", err)
	if hinted, ok := errors.AsType[*usererr.Hinted](err); ok {
		fmt.Fprintf(p.out, "hint: %s\n", hinted.Hint)
	}
}
