// Package trainer lets another program on this machine train and run a model, by the protocol in
// docs/how-to/trainer.md. Nodes and experiments use it alike.
//
//	p := trainer.New(cfg)                    // starts nothing yet
//	defer p.Close()
//	s, err := p.Open(m, trainer.Caller{…})   // puts the model into a file that both can reach
//	defer s.Close()
//	err = s.Predict(ctx, x, out)
//	update, err := client.Update(ctx, fedavg.Work{Trainer: s, …})
//
// Whatever the program does wrong is an error with the last lines that it wrote. The next request
// starts it anew.
package trainer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/trainermetrics"
)

// Config says where a trainer is. It has a command or a socket.
type Config struct {
	Command []string `json:"command,omitempty" yaml:"command"` // program and arguments
	// Unix socket on which a trainer listens, with a process for each connection
	Socket string `json:"socket,omitempty" yaml:"socket"`
	// working directory of the command; default: that of the configuration file
	Dir string `json:"dir,omitempty" yaml:"dir"`
	// directory for the model files that both sides read and write; default: a temporary one, or the
	// node's
	Files string   `json:"files,omitempty" yaml:"files"`
	Env   []string `json:"env,omitempty" yaml:"env"` // further variables of the command, as NAME=VALUE
	// texts, numbers and booleans by name, which the trainer gets as node_settings; they stay on this
	// machine
	Settings map[string]any `json:"settings,omitempty" yaml:"settings"`
	// on a node: decline jobs without a schema, in which trainers read data of their own. Without
	// it every erasure is partial
	TablesOnly bool `json:"tables_only,omitempty" yaml:"tables_only"`
	// on a node: when a trainer fails in a plain job, operators see its last lines for up to an
	// hour. They may hold rows. A node that sends no live figures sends none
	ShareErrors bool `json:"share_errors,omitempty" yaml:"share_errors"`
	// on a node: trainers for single models, by the model's name
	Models map[string]Config `json:"models,omitempty" yaml:"models"`
}

// IsSet reports whether there is a trainer.
func (c Config) IsSet() bool { return len(c.Command) > 0 || c.Socket != "" }

// Check returns an error for keys that do not go together.
func (c Config) Check() error {
	if len(c.Command) > 0 && c.Socket != "" || !c.IsSet() && (c.Dir+c.Files != "" ||
		c.Settings != nil || c.ShareErrors) {
		return setting.Errorf("trainer", ": want either a command or a socket")
	}
	for name, own := range c.Models {
		if err := setting.CheckFreeform("trainer.models."+name+".settings", own.Settings); err != nil {
			return err
		}
		if !c.IsSet() || !own.IsSet() || own.Check() != nil || own.Models != nil || own.Files != "" ||
			own.TablesOnly || own.ShareErrors {
			return setting.Errorf("trainer.models."+name,
				": want a command or a socket both here and in trainer, and files, tables_only, "+
					"share_errors and models only there")
		}
	}
	return setting.CheckFreeform("trainer.settings", c.Settings)
}

// Program is one process of a trainer. It is safe for concurrent use; requests take turns.
type Program struct {
	// An experiment sets these before the first request: its nodes in order, and a function that gets
	// the metrics of each training.
	Nodes   []string
	Trained func(Caller, []trainermetrics.Metric)
	// If set, a training that leaves personal tensors or other state fails with this error.
	RejectState error

	cfg  Config
	dir  string       // for its files; made with the first one
	user atomic.Int64 // as which it said that it runs; -1 before

	accepted, dropped nameSet // of metrics

	busy    chan struct{} // holds a value during a request, which owns process
	process *process      // nil while none runs

	closing chan struct{} // closed by StopStarting
	end     sync.Once
}

// dirPrefix begins the name of each program's directory.
const dirPrefix = "choir-trainer-"

// New returns a program that starts with its first request.
func New(cfg Config) *Program {
	p := &Program{cfg: cfg, busy: make(chan struct{}, 1), closing: make(chan struct{})}
	p.dir = filepath.Join(cmp.Or(cfg.Files, os.TempDir()), dirPrefix+rand.Text())
	p.user.Store(-1)
	return p
}

// nodeSettings returns what the trainer gets for a node. In an experiment that includes which part
// of the data is the node's, under Flower's names.
func (p *Program) nodeSettings(node string) map[string]any {
	i := slices.Index(p.Nodes, node)
	if i < 0 {
		return p.cfg.Settings
	}
	all := map[string]any{"partition-id": i, "num-partitions": len(p.Nodes)}
	maps.Copy(all, p.cfg.Settings)
	return all
}

// RemoveStale removes the files that programs left in a directory when their node was killed.
func RemoveStale(files string) error {
	entries, _ := os.ReadDir(files) // it may not exist yet
	var errs []error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), dirPrefix) {
			errs = append(errs, os.RemoveAll(filepath.Join(files, e.Name())))
		}
	}
	return errors.Join(errs...)
}

// newPath returns a name for a file. A trainer may run as any user, so what keeps other users out
// is that they can neither list nor guess the name.
func (p *Program) newPath(suffix string) (string, error) {
	if err := cmp.Or(os.MkdirAll(p.dir, 0o711), os.Chmod(p.dir, 0o711)); err != nil {
		return "", fmt.Errorf("make the trainer's directory: %w", err)
	}
	return filepath.Abs(filepath.Join(p.dir, rand.Text()+suffix))
}

// User returns the id of the user as which the trainer runs. That of a socket is known once it has
// answered.
func (p *Program) User() (id int, known bool) {
	if p.cfg.Socket == "" {
		return os.Getuid(), true
	}
	id = int(p.user.Load())
	return id, id >= 0
}

// StopStarting fails all requests that wait for the process to start, now and later.
func (p *Program) StopStarting() { p.end.Do(func() { close(p.closing) }) }

// Close ends the process and removes all files.
func (p *Program) Close() error {
	p.StopStarting()
	p.busy <- struct{}{}
	defer func() { <-p.busy }()
	if p.process != nil {
		p.process.stop()
		p.process = nil
	}
	return os.RemoveAll(p.dir)
}

// Error is a failure of a trainer.
type Error struct {
	Caller
	Err   error
	Lines []string // the last ones that it wrote
}

func (e *Error) Unwrap() error { return e.Err }

// LastLines returns Lines and then the cause, without characters that would control a terminal.
func (e *Error) LastLines() []string {
	return append(slices.Clone(e.Lines), printable(e.Err.Error()))
}

func (e *Error) Error() string {
	text := "trainer"
	if e.Node != "" {
		text += " of node " + e.Node
	}
	if e.Round > 0 {
		text += fmt.Sprintf(" in round %d", e.Round)
	}
	text += ": " + e.Err.Error()
	if len(e.Lines) > 0 {
		text += "; its last lines:\n  " + strings.Join(e.Lines, "\n  ")
	}
	return text
}

// do runs one exchange with the process, and ends the process if that fails.
func (p *Program) do(ctx context.Context, who Caller, exchange func(*process) error) (err error) {
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
	case <-ctx.Done():
		return &Error{Caller: who, Err: fmt.Errorf("it is busy: %w", ctx.Err())}
	}
	if p.process != nil && p.process.handshake == nil && p.process.isDead() {
		p.process.stop()
		p.process = nil
	}
	if p.process == nil {
		if err := p.begin(ctx); err != nil {
			return &Error{Caller: who, Err: fmt.Errorf("%w: %w", ErrNotStarted, err)}
		}
	}
	if c := p.process; c.handshake != nil {
		select {
		case err = <-c.handshake:
			c.handshake = nil
		case <-ctx.Done(): // it goes on starting, for a later request
			return &Error{Caller: who, Err: fmt.Errorf("%w: %w", ErrNotStarted, ctx.Err())}
		case <-p.closing:
			return &Error{Caller: who, Err: ErrNotStarted}
		}
	}
	if err == nil {
		err = exchange(p.process)
	}
	if err == nil {
		return nil
	}
	failed := p.process
	p.process = nil
	if end := failed.stop(); end != "" && errors.Is(err, errExited) {
		err = fmt.Errorf("%w: %s", err, end)
	}
	return &Error{who, err, failed.output.lines()}
}

// ErrNotStarted says that a request did not reach the trainer.
var ErrNotStarted = errors.New("it has not started")

// startTimeout is how long a process may take to answer its greeting.
const startTimeout = 10 * time.Minute

// begin starts a process. Its greeting may outlast the request.
func (p *Program) begin(ctx context.Context) error {
	select {
	case <-p.closing:
		return context.Canceled
	default:
	}
	c, err := p.start(ctx)
	if err != nil {
		return err
	}
	greeting := make(chan error, 1)
	p.process, c.handshake = c, greeting
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), startTimeout)
		defer cancel()
		greeting <- p.handshake(ctx, c)
	}()
	return nil
}

// handshake tells a new process the protocol's version, and where its output goes.
func (p *Program) handshake(ctx context.Context, c *process) error {
	hello := &request{Do: "hello", Protocol: protocolVersion, Log: c.log}
	r, err := c.roundTrip(ctx, hello, nil)
	if err != nil {
		return err
	}
	if r.Protocol != protocolVersion {
		return fmt.Errorf("it speaks protocol %d, want %d", r.Protocol, protocolVersion)
	}
	c.acceptsTexts = r.Texts
	if r.User != nil {
		p.user.Store(*r.User)
	}
	return nil
}
