package node

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"choir.example/internal/data/validate"
	"choir.example/internal/platform/osfile"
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
		jsonHandler(func(*http.Request) (any, error) { return n.runningStatus() }))
	mux.HandleFunc("POST /v1/feedback", jsonHandler(n.handleFeedback))
	mux.HandleFunc("POST /v1/leave", jsonHandler(n.handleLeave))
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

// jsonHandler returns a handler that replies with the result of f, or with its error.
func jsonHandler(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r)
		if err != nil {
			errReply := inference.NewErrorReply(err)
			errReply.BadRow = errors.As(err, new(*validate.BadRow))
			inference.Reply(w, http.StatusUnprocessableEntity, errReply)
			return
		}
		inference.Reply(w, http.StatusOK, v)
	}
}

// handleFeedback handles POST /v1/feedback.
func (n *Node) handleFeedback(r *http.Request) (any, error) {
	if n.server == nil {
		return nil, errors.New("this node serves no predictions")
	}
	return n.server.TakeFeedback(r.Body)
}
