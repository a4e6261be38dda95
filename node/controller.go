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
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/sockets"
	"choir.example/internal/usererr"
	"choir.example/node/internal/inference"
)

// ErrNotRunning means that no node is running in a directory.
var ErrNotRunning = errors.New("no node is running in this directory")

var errOlderNode = errors.New("the node is running an older version of choir; restart it with " +
	"this version")

var errConnect = errors.New("connect to the node")

// errNodeStopped means that a node closed the connection before it replied.
var errNodeStopped = errors.New("the node stopped before it replied")

// Controller sends commands to a node. [Control] returns one for a running node. [OpenData] and
// [OpenStopped] return one for a stopped node, which runs the same handlers in this process.
type Controller struct {
	dir  string
	http *http.Client
	// table is the name of the table that data commands apply to. If it is empty, they apply to the
	// node's only table.
	table string
	// stopped holds the files of a stopped node. It is nil if the node is running.
	stopped io.Closer
}

// Control connects to the node that is running in a directory. If there is none, it returns
// ErrNotRunning.
func Control(ctx context.Context, dir string) (*Controller, error) {
	c := &Controller{dir: dir}
	c.http = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return c.dial(ctx) },

		ExpectContinueTimeout: probeTimeout,
	}}
	conn, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	return c, conn.Close()
}

// Close closes the files of a stopped node, or the connections to a running one.
func (c *Controller) Close() error {
	if c.stopped != nil {
		return c.stopped.Close()
	}
	c.http.CloseIdleConnections()
	return nil
}

// dial connects to the control socket. It returns ErrNotRunning if the socket is missing or refuses
// the connection, and a different error for any other failure.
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
	// Check separately whether the socket file exists, because on Windows the error from dialling
	// does not show that.
	_, missing := os.Lstat(path)
	if errors.Is(err, os.ErrNotExist) || errors.Is(missing, os.ErrNotExist) || sockets.IsRefused(err) {
		return nil, fmt.Errorf("%s: %w", c.dir, ErrNotRunning)
	}
	return nil, fmt.Errorf("%w in %s: %w", errConnect, c.dir, err)
}

// probeTimeout is how long a node may take to answer a request that needs no work.
const probeTimeout = 20 * time.Second

// checkResponds returns an error if the node's process is frozen, in which case the operating
// system still accepts connections. Commands have no timeout of their own, because an import can
// take hours. Every version's HTTP server answers "OPTIONS *" without calling a handler.
func (c *Controller) checkResponds(ctx context.Context) error {
	if c.stopped != nil {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(limited, http.MethodOptions, "http://node", nil)
	if err != nil {
		return err
	}
	req.URL.Opaque = "*"
	resp, err := c.http.Do(req)
	switch {
	case err == nil:
		return resp.Body.Close()
	case limited.Err() == nil || ctx.Err() != nil:
		return nil // the command's own request reports other failures
	}
	return usererr.WithHint(fmt.Errorf("the node in %s is running, but did not respond within %v",
		c.dir, probeTimeout), "its process may be suspended or short of memory; resume or restart it")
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

// send sends a request and returns the response if its status is 200 OK. Otherwise it returns the
// error from the response body.
func (c *Controller) send(
	ctx context.Context, method, path string, body io.Reader,
) (*http.Response, error) {
	if err := c.checkResponds(ctx); err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://node"+path, body)
	if err != nil {
		return nil, err
	}
	if body != nil && req.GetBody == nil {
		// Send a file only once a handler reads it. A node that lacks the route would otherwise
		// close the connection during the upload, and its reply could be lost.
		req.Header.Set("Expect", "100-continue")
		req.Body = io.NopCloser(fileReader{body})
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.sendError(ctx, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	var errReply inference.ErrorReply
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&errReply); err != nil ||
		errReply.Error == "" {
		if resp.StatusCode == http.StatusNotFound {
			return nil, fmt.Errorf("the node in %s responded with %s: %w", c.dir, resp.Status, errOlderNode)
		}
		return nil, fmt.Errorf("the node in %s responded with %s", c.dir, resp.Status)
	}
	if ctx.Err() != nil {
		return nil, usererr.WithKind(errReply.Err(), ctx.Err())
	}
	return nil, errReply.Err()
}

// fileReader marks the errors of a file that is being sent, to tell them from those of the socket.
type fileReader struct{ io.Reader }

var errFile = errors.New("cannot read the file")

func (f fileReader) Read(b []byte) (int, error) {
	n, err := f.Reader.Read(b)
	if err != nil && err != io.EOF {
		err = usererr.WithKind(err, errFile)
	}
	return n, err
}

// sendError explains why a request got no response.
func (c *Controller) sendError(ctx context.Context, err error) error {
	if ctx.Err() != nil || errors.Is(err, errConnect) || errors.Is(err, errFile) {
		return fmt.Errorf("send request to the node in %s: %w", c.dir, err)
	}
	return fmt.Errorf("%s: %w", c.dir, errNodeStopped)
}

// Status returns the node's status.
func (c *Controller) Status(ctx context.Context) (*Status, error) {
	s := &Status{}
	return s, c.call(ctx, http.MethodGet, "/v1/status", nil, s)
}

// FreshStatus is like Status, but first waits up to ten seconds for new outcomes to be scored.
func (c *Controller) FreshStatus(ctx context.Context) (*Status, error) {
	s := &Status{}
	return s, c.call(ctx, http.MethodGet, "/v1/status?fresh", nil, s)
}

// Schema returns the schema of the node's table, or nil if there is none.
func (c *Controller) Schema(ctx context.Context) (*schemas.Schema, error) {
	return c.schemaAt(ctx, "schema")
}

// SchemaToShare returns a version of the table's schema that is meant for other people. A schema
// can gain values, such as categories, from imported rows. This version omits those that are rare
// or personal.
func (c *Controller) SchemaToShare(ctx context.Context) (*schemas.Schema, error) {
	return c.schemaAt(ctx, "schema-to-share")
}

// DeclaredSchema returns the table's schema as it was declared, without any values, such as
// categories, that imported rows have added to it.
func (c *Controller) DeclaredSchema(ctx context.Context) (*schemas.Schema, error) {
	return c.schemaAt(ctx, "declared-schema")
}

func (c *Controller) schemaAt(ctx context.Context, command string) (*schemas.Schema, error) {
	var raw json.RawMessage
	if err := c.call(ctx, http.MethodGet, c.path(command), nil, &raw); err != nil ||
		string(raw) == "null" {
		return nil, err
	}
	return schemas.ParseSchema(raw)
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
