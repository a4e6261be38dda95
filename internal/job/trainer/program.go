// Package trainer delegates the training and inference of a model to an external program on the
// same machine, using the protocol in proto/trainer.md. Both nodes and experiments use it.
//
//	p := trainer.New(cfg)                    // starts nothing yet
//	defer p.Close()
//	s, err := p.Open(m, trainer.Caller{…})   // writes the model to a shared file
//	defer s.Close()
//	err = s.Predict(ctx, x, out)
//	update, err := client.Update(ctx, fedavg.Work{Trainer: s, …})
//
// Any failure of the program is returned as an Error that includes its last lines of output. The
// next request restarts the program.
package trainer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/platform/memory"
)

// Config configures an external trainer. It specifies either a command or a socket.
type Config struct {
	Command []string `json:"command,omitempty" yaml:"command"` // program and arguments
	// Unix socket on which a trainer listens; the trainer must start one process per connection
	Socket string `json:"socket,omitempty" yaml:"socket"`
	// working directory of the command; default: the directory of the configuration file
	Dir string `json:"dir,omitempty" yaml:"dir"`
	// directory for the model files that choir and the trainer cannot exchange in memory; default:
	// a temporary directory, or the node's directory
	Files string `json:"files,omitempty" yaml:"files"`
	// additional environment variables for the command, as NAME=VALUE
	Env []string `json:"env,omitempty" yaml:"env"`
	// map of strings, numbers and booleans that the trainer receives as node_settings; they never
	// leave this machine
	Settings map[string]any `json:"settings,omitempty" yaml:"settings"`
	// on a node: decline jobs that have no schema, because in those jobs the trainer reads its own
	// data. If this is not set, the node reports every erasure as partial
	TablesOnly bool `json:"tables_only,omitempty" yaml:"tables_only"`
	// on a node: if a trainer fails, show its last lines of output to operators for up to an hour.
	// The lines may contain rows. They are never sent for a job with secure aggregation or
	// differential privacy, or by a node that sends no live metrics
	ShareErrors bool `json:"share_errors,omitempty" yaml:"share_errors"`
	// on a node: separate trainers for specific models, by model name
	Models map[string]Config `json:"models,omitempty" yaml:"models"`
}

// IsSet reports whether a trainer is configured.
func (c Config) IsSet() bool { return len(c.Command) > 0 || c.Socket != "" }

// Check returns an error if the trainer settings are inconsistent, for example if they set both a
// command and a socket.
func (c Config) Check() error {
	if len(c.Command) > 0 && c.Socket != "" || !c.IsSet() && (c.Dir+c.Files != "" ||
		c.Settings != nil || c.ShareErrors) {
		return setting.Errorf("trainer", ": set exactly one of command and socket")
	}
	for name, own := range c.Models {
		if err := setting.CheckFreeform("trainer.models."+name+".settings", own.Settings); err != nil {
			return err
		}
		if !c.IsSet() || !own.IsSet() || own.Check() != nil || own.Models != nil || own.Files != "" ||
			own.TablesOnly || own.ShareErrors {
			return setting.Errorf("trainer.models."+name,
				": invalid entry; check that: (1) the entry sets either a command or a socket; (2) the "+
					"top-level trainer section also sets one; (3) files, tables_only, share_errors and models "+
					"appear only at the top level")
		}
	}
	return setting.CheckFreeform("trainer.settings", c.Settings)
}

// Program manages one trainer process. It is safe for concurrent use; requests are serialised.
type Program struct {
	// Nodes and Trained are used only by experiments, which set them before the first request.
	// Nodes lists the names of the simulated nodes in order. Trained is a callback that receives
	// the trainer's metrics after each training request.
	Nodes []string
	// Workers is the number of Programs that an experiment runs, and 0 on a node.
	Workers int
	// Indices holds the examples of each of the Nodes if the trainer's own data is partitioned.
	Indices []Indices
	// Schema describes the rows of sessions that have no schema, or is nil. Experiments set it,
	// because their nodes get features instead of rows.
	Schema  *schemas.Schema
	Trained func(Caller, ExactMetrics)
	// If RejectState is set, a training request that returns personal tensors or other state fails
	// with this error.
	RejectState error
	// If Output is set, it receives the process's standard output and standard error as they
	// arrive, and an Error includes more of their last lines. Its write errors are ignored.
	Output io.Writer
	// Keep and Saved are used only by nodes. Keep saves the code once a request has needed
	// it. Saved returns a copy for a new process to run instead of the installed code, or nil.
	Keep  func(*Code) error
	Saved func() *Code
	// OnDisk keeps model files out of memory. It suits long sessions, such as those that serve.
	OnDisk bool

	summed int // number of updates that Collect must find in the trainer's sum

	spare      spareFile
	needsPaths atomic.Bool  // the trainer cannot receive descriptors
	available  func() int64 // returns the machine's memory in bytes

	cfg  Config
	dir  string       // directory for exchanged files; created on first use
	user atomic.Int64 // Unix user id of the trainer; -1 until the trainer reports it

	// `accepted` and `dropped` hold the names of the trainer's custom metrics that were kept and
	// discarded, respectively.
	accepted, dropped nameSet
	evaluates         atomic.Bool // the trainer has announced an evaluator
	readRounds        atomic.Bool // see ReadRounds
	refresh           atomic.Bool // see Refresh

	reported atomic.Pointer[Code] // see Reported

	busy    chan struct{} // lock that is held during a request; protects the process field
	process *process      // nil while no process is running

	// closed by StopStarting, to abort requests that wait for the trainer to start
	closing chan struct{}
	end     sync.Once
}

// dirPrefix is the prefix of the name of each Program's directory.
const dirPrefix = "choir-trainer-"

// New returns a Program. The trainer is not started until the first request.
func New(cfg Config) *Program {
	p := &Program{cfg: cfg, busy: make(chan struct{}, 1), closing: make(chan struct{})}
	p.dir = filepath.Join(cmp.Or(cfg.Files, os.TempDir()), dirPrefix+rand.Text())
	p.user.Store(-1)
	p.available = sync.OnceValue(func() int64 {
		bytes, _ := memory.Available()
		return bytes
	})
	return p
}

// nodeSettings returns the node_settings that the trainer receives for a node. In an experiment
// they also identify the node's data partition, using the same keys as Flower.
func (p *Program) nodeSettings(node string) map[string]any {
	i := slices.Index(p.Nodes, node)
	if i < 0 {
		return p.cfg.Settings
	}
	all := map[string]any{"partition-id": i, "num-partitions": len(p.Nodes)}
	maps.Copy(all, p.cfg.Settings)
	return all
}

// RemoveStale removes the trainer files that were left in a directory when a node was killed.
func RemoveStale(files string) error {
	entries, _ := os.ReadDir(files) // the directory may not exist yet
	var errs []error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), dirPrefix) {
			errs = append(errs, os.RemoveAll(filepath.Join(files, e.Name())))
		}
	}
	return errors.Join(errs...)
}

// newPath returns a random path for a new file. A trainer may run as any user, so file permissions
// cannot keep other users out. The file is protected because other users can neither list its
// directory nor guess its name.
func (p *Program) newPath(suffix string) (string, error) {
	if err := cmp.Or(os.MkdirAll(p.dir, 0o711), os.Chmod(p.dir, 0o711)); err != nil {
		return "", fmt.Errorf("create the trainer's directory: %w", err)
	}
	return filepath.Abs(filepath.Join(p.dir, rand.Text()+suffix))
}

// User returns the id of the user that the trainer runs as. For a trainer on a socket, the id is
// known only after the handshake.
func (p *Program) User() (id int, known bool) {
	if p.cfg.Socket == "" {
		return os.Getuid(), true
	}
	id = int(p.user.Load())
	return id, id >= 0
}

// StopStarting aborts the requests that are waiting for the trainer process to start. Later
// requests also fail, unless the process is already running.
func (p *Program) StopStarting() { p.end.Do(func() { close(p.closing) }) }

// Stopping reports whether StopStarting has been called.
func (p *Program) Stopping() bool {
	select {
	case <-p.closing:
		return true
	default:
		return false
	}
}

// Close terminates the process and removes all of its files.
func (p *Program) Close() error {
	p.StopStarting()
	p.Stop()
	return os.RemoveAll(p.dir)
}

// Stop terminates the process after the current request. The next request starts another.
func (p *Program) Stop() {
	p.busy <- struct{}{}
	defer func() { <-p.busy }()
	if p.process != nil {
		p.process.stop()
		p.process = nil
	}
	p.spare.drop()
}

// Error is a failure of a trainer.
type Error struct {
	Caller
	Err   error
	Lines []string // the trainer's last lines of output

	role string // what the program does, if it is not a trainer
}

func (e *Error) Unwrap() error { return e.Err }

// LastLines returns the trainer's last lines of output (e.Lines), followed by the error text. The
// result has no terminal control characters.
func (e *Error) LastLines() []string {
	return append(slices.Clone(e.Lines), printable(e.Err.Error()))
}

func (e *Error) Error() string {
	text := cmp.Or(e.role, "trainer")
	if e.Node != "" {
		text += " of node " + e.Node
	}
	if e.Round > 0 {
		text += fmt.Sprintf(" in round %d", e.Round)
	}
	text += ": " + e.Err.Error()
	if len(e.Lines) > 0 {
		text += "; last lines of output:\n  " + strings.Join(e.Lines, "\n  ")
	}
	return text
}

// do runs one exchange of messages with the trainer, starting the process if necessary. If the
// exchange fails, or the process lacks the code that `want` lists, it terminates the process.
func (p *Program) do(
	ctx context.Context, who Caller, want trainercode.Files, exchange func(*process) error,
) (err error) {
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
	case <-ctx.Done():
		return &Error{Caller: who, Err: fmt.Errorf("the process is busy with another request: %w",
			ctx.Err())}
	}
	if p.isOutdated(p.process, want) {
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
		// The request was cancelled while the trainer was still starting. Leave the process
		// running, so that a later request can use it.
		case <-ctx.Done():
			return &Error{Caller: who, Err: fmt.Errorf("%w: %w", ErrNotStarted, ctx.Err())}
		case <-p.closing:
			return &Error{Caller: who, Err: ErrNotStarted}
		}
	}
	if err == nil {
		err = p.matchCode(p.process, want)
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
	return &Error{Caller: who, Err: err, Lines: failed.output.lines()}
}

// ErrNotStarted means that a request did not reach the trainer.
var ErrNotStarted = errors.New("the process has not started")

// startTimeout is how long a process may take to complete the handshake.
const startTimeout = 10 * time.Minute

// begin starts a process. The handshake runs in the background and may outlast the request.
func (p *Program) begin(ctx context.Context) error {
	if p.Stopping() {
		return context.Canceled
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

// handshake sends a new process its saved code, the protocol version and the path of its log pipe,
// and checks the reply.
func (p *Program) handshake(ctx context.Context, c *process) error {
	if err := c.switchToSaved(ctx); err != nil {
		return err
	}
	hello := &request{Do: "hello", Protocol: protocolVersion, Log: c.log}
	if p.Keep != nil {
		hello.Code = true
		hello.maxReplyBytes = maxCodeBytes
	}
	r, err := c.roundTrip(ctx, hello, nil)
	if err != nil {
		return err
	}
	if r.Protocol != protocolVersion {
		return fmt.Errorf("the process uses trainer protocol version %d; expected %d",
			r.Protocol, protocolVersion)
	}
	c.acceptsTexts, c.acceptsTextLabels, c.generates = r.Texts, r.TextLabels, r.Generator
	c.maps = r.Maps
	c.resets = r.Resets
	p.evaluates.Store(r.Evaluator)
	if r.User != nil {
		p.user.Store(*r.User)
	}
	code, err := codeOf(r)
	if err != nil {
		return err
	}
	c.code = code
	p.reported.Store(&code)
	return nil
}
