// Command choir trains and serves machine learning models with federated learning. The same binary
// runs the coordinators and the nodes, and manages their data, jobs and releases. Run `choir demo`
// to see the whole system on one machine, and `choir --help` to list the commands.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"reflect"
	"slices"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/kernel"
	"choir.example/internal/platform/memory"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// durationMapper makes duration flags accept the same syntax as configuration files, which includes
// days.
func durationMapper() kong.Option {
	return kong.TypeMapper(yamlfile.DurationType, kong.MapperFunc(durationFlag))
}

func durationFlag(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}
	d, err := setting.ParseDuration(text)
	target.SetInt(int64(d))
	return err
}

// Exit codes.
const (
	exitOK    = 0
	exitFail  = 1 // the command failed
	exitUsage = 2 // the command line is invalid
)

func main() {
	memory.PaceGC()
	os.Exit(runProcess(&cli.Terminal{Out: os.Stdout, Err: os.Stderr}))
}

// runProcess runs the command line of this process and returns the exit code.
func runProcess(t *cli.Terminal) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process immediately
	return run(ctx, os.Args[1:], t)
}

// run parses the arguments, runs the command and returns the exit code.
func run(ctx context.Context, args []string, t *cli.Terminal) int {
	help := t.Out // the parser needs the file itself to find the terminal's width
	t = new(*t)
	t.Out, t.Err = cli.Escape(t.Out), cli.Escape(t.Err)
	if err := kernel.Check(); err != nil {
		return printError(t.Err, usererr.Usage(err.Error(),
			"unset CHOIR_KERNEL to use the fastest kernels"))
	}
	args = expandAliases(args)
	exited := -1
	parser, err := kong.New(parserCommands(args), kong.Name("choir"), kong.UsageOnError(),
		kong.Description("Federated learning: train a model across machines that keep their data "+
			"private."),
		kong.Writers(help, t.Err), kong.Exit(func(code int) { exited = code }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}), kong.Help(printHelp), durationMapper())
	if err != nil {
		return printError(t.Err, err)
	}
	k, err := parse(parser, joinNegativeValues(args))
	if exited >= 0 {
		return exited
	}
	if misplaced := misplacedCommand(args, err); misplaced != nil {
		return printError(t.Err, misplaced)
	}
	if err != nil {
		fmt.Fprintf(t.Err, "choir: error: %v\nhint: %s\n", err, usageHint(err))
		return exitUsage
	}
	resolveNames(k)
	t = new(*showingNames(k, t))
	t.Args = args
	if command, ok := k.Selected().Target.Addr().Interface().(nodeChooser); ok {
		if err := command.ChooseNode(t); err != nil {
			return printError(t.Err, err)
		}
	}
	k.BindTo(ctx, (*context.Context)(nil))
	return printError(t.Err, k.Run(t, cli.Version(version)))
}

// nodeChooser is implemented by commands that act on one of the nodes on this machine.
type nodeChooser interface{ ChooseNode(*cli.Terminal) error }

// parse is like parser.Parse, but allows flags within a list of arguments, as in `a=1 -o json b=2`.
// The parser ends a list at the first flag, so parse moves the later arguments in front of it.
func parse(parser *kong.Kong, args []string) (*kong.Context, error) {
	k, err := parser.Parse(args)
	refused, ok := errors.AsType[*kong.ParseError](err)
	if !ok || refused.Context == nil {
		return k, err
	}
	path := refused.Context.Path
	list := slices.IndexFunc(path, func(p *kong.Path) bool {
		return p.Positional != nil && p.Positional.IsSlice()
	})
	if list < 0 {
		return k, err
	}
	flags, from := len(args)-len(path[list].Remainder()), len(args)-len(path[len(path)-1].Remainder())
	to := from
	for to < len(args) && !strings.HasPrefix(args[to], "-") {
		to++
	}
	if flags >= from || from == to {
		return k, err
	}
	return parse(parser, slices.Concat(args[:flags], args[from:to], args[flags:from], args[to:]))
}

// joinNegativeValues turns `--nodes -1` into `--nodes=-1`, because the parser would otherwise treat
// -1 as a flag. This is safe because no flag name is a digit.
func joinNegativeValues(args []string) (out []string) {
	for i, arg := range args {
		negative := len(arg) > 1 && arg[0] == '-' && arg[1] >= '0' && arg[1] <= '9'
		if i > 0 && negative && len(args[i-1]) > 2 && strings.HasPrefix(args[i-1], "--") &&
			!strings.Contains(args[i-1], "=") {
			out[len(out)-1] += "=" + arg
			continue
		}
		out = append(out, arg)
	}
	return out
}

// printError prints the error with its hint and returns the exit code.
func printError(errs io.Writer, err error) int {
	if err == nil {
		return exitOK
	}
	code := exitFail
	hint := ""
	var wrong *usererr.UsageError
	var hintText *usererr.Hinted
	var exposed *seal.ExposedError
	switch {
	case errors.Is(err, cli.ErrSilent):
		return exitFail
	// A secret file is accessible to other users. This case comes before the other hints, because
	// none of them would help until the permissions are fixed.
	case errors.As(err, &exposed):
		hint = exposed.Fix()
	case errors.As(err, &wrong):
		code, hint = exitUsage, wrong.Hint
	case errors.As(err, &hintText):
		hint = hintText.Hint
	}
	fmt.Fprintf(errs, "choir: error: %v\n", err)
	if hint != "" {
		fmt.Fprintf(errs, "hint: %s\n", hint)
	}
	return code
}
