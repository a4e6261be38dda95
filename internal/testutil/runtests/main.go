// Runtests runs the tests of a suite for .ci/run and reports the results. Run it in the root
// directory of a module:
//
//	runtests [-p N] [-log FILE] SUITE [GO TEST FLAG...] [./PACKAGE...]
//	runtests [-log FILE] unit|unit+long|ci [GO TEST ARGUMENT...]
//	runtests [-p N] [-log FILE] change [-n] [-budget TIME] [-suites DIR] [-always FILE] COMMIT
//	runtests list
//
// The report lists skipped tests with their reasons, followed by each failing test's name, output
// and rerun command. The name of a tier runs go test once with it. "change" runs the tests that
// are nearest to the change since a commit. "list" prints the tests that belong to a suite. Package
// tier describes the tiers and suites.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sync/errgroup"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		if !errors.Is(err, errFailed) {
			fmt.Fprintln(os.Stderr, "runtests: error:", err)
		}
		os.Exit(1)
	}
}

var errFailed = errors.New("tests failed")

func run(args []string, out io.Writer) error {
	flags := flag.NewFlagSet("runtests", flag.ExitOnError)
	width := flags.Int("p", 2, "number of packages of a suite to test in parallel")
	logPath := flags.String("log", os.DevNull, "`file` to which the output of go test -json is "+
		"appended")
	_ = flags.Parse(args) // Parse exits on error
	if flags.NArg() == 0 || *width < 1 {
		return errors.New("usage: runtests [-p N] [-log FILE] unit|ci|change|list|SUITE " +
			"[ARGUMENT...]")
	}
	if flags.Arg(0) == "list" {
		return list(out)
	}
	log, err := os.OpenFile(*logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	if flags.Arg(0) == "change" {
		return checkChange(flags.Args()[1:], *width, out, log)
	}

	commands, err := plan(flags.Arg(0), flags.Args()[1:])
	if err != nil {
		return err
	}
	r := &report{out: out}
	var group errgroup.Group
	group.SetLimit(*width)
	for _, c := range commands {
		group.Go(func() error { return c.run(r, log) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return r.finish()
}

// list prints one line for each pair of a test and a suite that it belongs to.
func list(out io.Writer) error {
	tests, err := scan(os.DirFS("."))
	for _, t := range tests {
		for _, s := range t.suites {
			fmt.Fprintln(out, strings.Join([]string{s.Tier().String(), string(s), t.pkg, t.name}, "\t"))
		}
	}
	return err
}
