package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/sockets"
	"choir.example/model/data"
	"choir.example/node/inference"
)

// controlSocket is a Unix socket that only the node's owner can open. A running node serves HTTP
// and JSON there. Commands that change data use it, because only the running process may open the
// store.
const controlSocket = "node.sock"

// control serves the socket.
type control struct {
	listener net.Listener
	http     *http.Server
}

// startControl creates the socket. It replaces one that a killed process left: this process has the
// store open, so no other node runs here.
func (n *Node) startControl() (*control, error) {
	path := filepath.Join(n.cfg.Dir, controlSocket)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("make control socket: %w", err)
	}
	dir, short, err := shortPath(path)
	if err != nil {
		return nil, fmt.Errorf("make control socket: %w", err)
	}
	defer dir.Close()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: short, Net: "unix"})
	if err == nil {
		l.SetUnlinkOnClose(false) // its short name is not valid later
		err = osfile.Restrict(path)
	}
	if err != nil {
		return nil, fmt.Errorf("make control socket: %w", err)
	}
	return &control{listener: l,
		http: &http.Server{Handler: n.controlHandler(), ReadHeaderTimeout: 5 * time.Second}}, nil
}

// shortPath returns a path through the directory's descriptor if needed, because the path of a
// socket may have at most 107 bytes. The directory must stay open while the path is used.
func shortPath(path string) (dir *os.File, short string, err error) {
	if dir, err = os.Open(filepath.Dir(path)); err != nil || len(path) < 100 {
		return dir, path, err
	}
	if runtime.GOOS == "windows" {
		return nil, "", errors.Join(dir.Close(),
			fmt.Errorf("%s has 100 bytes or more; give the node a directory with a shorter path", path))
	}
	return dir, fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), nil
}

// serve serves until the returned function is called. An import that does not finish soon after
// that is undone.
func (c *control) serve(n *Node) (stop func()) {
	end := inference.StartHTTP(n.deps.Log, "control socket", c.http,
		func() error { return c.http.Serve(c.listener) })
	return func() {
		_ = os.Remove(filepath.Join(n.cfg.Dir, controlSocket))
		end()
	}
}

func (n *Node) controlHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status",
		answering(func(*http.Request) (any, error) { return n.runningStatus() }))
	mux.HandleFunc("POST /v1/feedback", answering(n.takeFeedback))
	mux.HandleFunc("POST /v1/leave", answering(n.takeLeave))
	n.serveData(mux)
	n.serveRetention(mux)
	n.serveBudget(mux)
	return mux
}

// Handler answers the program that runs the node, without a port or token: the paths of the
// prediction server, if Config has HTTP or InProcess, and GET /v1/status. Never serve it on a port.
func (n *Node) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /v1/status", n.controlHandler())
	if n.server != nil {
		mux.Handle("/", n.server.Handler())
	}
	return mux
}

func (n *Node) runningStatus() (*Status, error) {
	s, err := n.Status()
	if s != nil {
		s.Running = true
		if err := n.ready(); err != nil {
			s.NotReady = err.Error()
		}
	}
	return s, err
}

// answering returns a handler that replies with the result of f, or with its error.
func answering(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r)
		if err != nil {
			said := inference.NewErrorReply(err)
			said.BadRow = errors.As(err, new(*data.BadRow))
			inference.Reply(w, http.StatusUnprocessableEntity, said)
			return
		}
		inference.Reply(w, http.StatusOK, v)
	}
}

// ErrNotRunning says that no node runs in a directory.
var ErrNotRunning = errors.New("no node runs in this directory")

var errOlderNode = errors.New("it runs an older version of choir; restart it with this one")

// Controller sends commands to a running node.
type Controller struct {
	dir   string
	http  *http.Client
	table string // empty: the only one
}

// Control connects to the node that runs in a directory. If there is none, the error is
// ErrNotRunning, and the caller can open the store.
func Control(ctx context.Context, dir string) (*Controller, error) {
	c := &Controller{dir: dir}
	c.http = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return c.dial(ctx) },
	}}
	conn, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	return c, conn.Close()
}

// dial connects to the socket. Its error distinguishes a node that does not run from one that
// cannot be reached.
func (c *Controller) dial(ctx context.Context) (net.Conn, error) {
	path := filepath.Join(c.dir, controlSocket)
	dir, short, err := shortPath(path)
	if err == nil {
		defer dir.Close()
		var d net.Dialer
		var conn net.Conn
		if conn, err = d.DialContext(ctx, "unix", short); err == nil {
			return conn, nil
		}
	}
	_, missing := os.Lstat(path) // Windows does not say so when it dials
	if errors.Is(err, os.ErrNotExist) || errors.Is(missing, os.ErrNotExist) || sockets.IsRefused(err) {
		return nil, fmt.Errorf("%s: %w", c.dir, ErrNotRunning)
	}
	return nil, fmt.Errorf("reach the node in %s: %w", c.dir, err)
}

// call sends a request and decodes the reply into out.
func (c *Controller) call(ctx context.Context, method, path string, body io.Reader, out any) error {
	resp, err := c.send(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(out)
}

// send sends a request and returns the response if it is good. Otherwise it returns the error in
// the reply.
func (c *Controller) send(
	ctx context.Context, method, path string, body io.Reader,
) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://node"+path, body)
	if err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("ask the node in %s: %w", c.dir, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	var said inference.ErrorReply
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&said); err != nil ||
		said.Error == "" {
		if resp.StatusCode == http.StatusNotFound {
			return nil, fmt.Errorf("the node in %s answered %s: %w", c.dir, resp.Status, errOlderNode)
		}
		return nil, fmt.Errorf("the node in %s answered %s", c.dir, resp.Status)
	}
	return nil, said.Err()
}

// Status returns the node's status.
func (c *Controller) Status(ctx context.Context) (*Status, error) {
	s := &Status{}
	return s, c.call(ctx, http.MethodGet, "/v1/status", nil, s)
}

// Schema returns the schema of the node's data, nil if there is none.
func (c *Controller) Schema(ctx context.Context) (*data.Schema, error) {
	var raw json.RawMessage
	if err := c.call(ctx, http.MethodGet, c.path("schema"), nil, &raw); err != nil ||
		string(raw) == "null" {
		return nil, err
	}
	return data.ParseSchema(raw)
}

// takeFeedback handles POST /v1/feedback.
func (n *Node) takeFeedback(r *http.Request) (any, error) {
	if n.server == nil {
		return nil, errors.New("this node serves no predictions")
	}
	return n.server.TakeFeedback(r.Body)
}

// Feedback sends the true outcome of a prediction to the node.
func (c *Controller) Feedback(
	ctx context.Context, f inference.Feedback,
) (*inference.FeedbackTaken, error) {
	body, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	taken := &inference.FeedbackTaken{}
	return taken, c.call(ctx, http.MethodPost, "/v1/feedback", bytes.NewReader(body), taken)
}
