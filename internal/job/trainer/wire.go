package trainer

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"choir.example/internal/job/generation"
	"choir.example/internal/platform/memfile"
)

const (
	protocolVersion = 1
	maxLine         = 64 << 10  // maximum size of a message's JSON line, in bytes
	maxPersonal     = 256 << 20 // maximum size of a node's personal tensors, in bytes
)

// Caller identifies the node, job and round that a request belongs to. A field is empty if its
// value is not known.
type Caller struct {
	Node  string `json:"node,omitempty"`
	Job   string `json:"job,omitempty"`
	Round uint64 `json:"round,omitempty"`
}

// request is a message to a trainer. proto/trainer.md explains the keys.
type request struct {
	Do       string  `json:"do"`
	Protocol int     `json:"protocol,omitempty"`
	Log      string  `json:"log,omitempty"`
	Deadline float64 `json:"deadline,omitempty"`
	Code     bool    `json:"code,omitempty"` // asks for a Code in the reply to hello
	Caller
	Rounds uint64 `json:"rounds,omitempty"`
	Indices

	Model   string       `json:"model,omitempty"`
	Mapped  bool         `json:"mapped,omitempty"`
	Reset   bool         `json:"reset,omitempty"`
	Rows    int          `json:"rows,omitempty"`
	Input   []int        `json:"input,omitempty"`
	Outputs int          `json:"outputs,omitempty"`
	Loss    string       `json:"loss,omitempty"`
	Texts   []textColumn `json:"texts,omitempty"`

	Settings     json.RawMessage `json:"settings,omitempty"`
	NodeSettings map[string]any  `json:"node_settings,omitempty"`

	// limited to 32 bits, because some libraries reject larger seeds
	Seed   uint32  `json:"seed,omitempty"`
	Epochs int     `json:"epochs,omitempty"`
	Batch  int     `json:"batch,omitempty"`
	Rate   float64 `json:"learning_rate,omitempty"`
	Mu     float64 `json:"mu,omitempty"`
	Shift  string  `json:"shift,omitempty"`

	LocalSteps int `json:"local_steps,omitempty"`

	Summed    []string `json:"summed,omitempty"`
	MaxWeight int64    `json:"max_weight,omitempty"`

	generation.Options
	// onText receives each piece of a generated text, and returns the answer to the trainer.
	onText func(piece string) (answer []byte, err error)

	Args any `json:"args,omitempty"` // arguments of sum, or of a request to a strategy

	Bytes         int `json:"bytes"`
	body          []byte
	descriptor    *os.File // sent with the request; may be nil
	maxReplyBytes int      // maximum size of the reply's body
}

// reply is a message from a trainer.
type reply struct {
	// Read is set if the message is a request for rows. The trainer sends its actual reply after it
	// has received the rows.
	Read *rowRequest `json:"read"`

	// Text is set if the message is a piece of a generated text. The trainer waits for an answer.
	Text *string `json:"text"`
	generation.Result
	TextLabels bool `json:"text_labels"`
	Generator  bool `json:"generator"`

	Error     string  `json:"error"`
	Protocol  int     `json:"protocol"`
	User      *int64  `json:"user"`
	Texts     bool    `json:"texts"`
	Maps      bool    `json:"maps"`
	Resets    bool    `json:"resets"`
	Unloaded  bool    `json:"unloaded"`
	Evaluator bool    `json:"evaluator"`
	Examples  int     `json:"examples"`
	Steps     int     `json:"steps"`
	Corrected bool    `json:"corrected"`
	Correct   int     `json:"correct"`
	Loss      float64 `json:"loss"`
	// HasCorrect tells a Correct of 0 from an evaluator that does not count correct predictions.
	// If it is nil, a Correct of 0 may mean either.
	HasCorrect *bool `json:"has_correct"`
	// NoLoss is true if the evaluator has no loss, so that Loss means nothing.
	NoLoss bool `json:"no_loss"`
	// Accuracy is the exact fraction, if Correct was rounded from one.
	Accuracy *float64 `json:"accuracy"`
	// LocalSteps repeats the request's value if the trainer has followed it. Steps may still differ,
	// for example with gradient accumulation.
	LocalSteps int `json:"local_steps"`
	// SummedWeight is the update's weight in the trainer's sum, or 0 if the file holds the update.
	SummedWeight int64 `json:"summed_weight"`
	// ReadRounds is true if training depends on the request's Rounds.
	ReadRounds bool `json:"read_rounds"`
	// Metrics should be a JSON object of numbers. Anything else is dropped without failing the
	// round.
	Metrics any `json:"metrics"`
	// Dropped lists the names of the metrics that the trainer could not send.
	Dropped any `json:"dropped"`
	// Warnings lists texts for an experiment's report. Nodes never send them to a coordinator.
	Warnings any `json:"warnings"`

	Bytes int `json:"bytes"`
	body  []byte
}

type rowRequest struct {
	Epoch uint64 `json:"epoch"` // selects the shuffled order of the rows; 0 means their stored order
	From  int    `json:"from"`
	Count int    `json:"count"`
}

var (
	errExited  = errors.New("the process exited")
	errTimeout = errors.New("the process did not respond before the deadline")
)

// roundTrip sends a request, serves the trainer's requests for rows, and returns the final reply.
func (c *process) roundTrip(ctx context.Context, q *request, rows *stream) (*reply, error) {
	if q.Texts != nil && !c.acceptsTexts {
		return nil, errNoTexts
	}
	if hasLabel(q.Texts) && !c.acceptsTextLabels {
		return nil, errNoTextLabels
	}
	if deadline, ok := ctx.Deadline(); ok {
		q.Deadline = float64(deadline.UnixMilli()) / 1e3
	}
	defer context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Unix(1, 0)) })()
	r, err := c.exchange(q, rows)
	switch {
	case err == nil && r.Error != "":
		return nil, fmt.Errorf("%s: %.500s", q.Do, printable(r.Error))
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, errTimeout
	case err != nil:
		return nil, cmp.Or(ctx.Err(), err)
	}
	return r, nil
}

func (c *process) exchange(q *request, rows *stream) (*reply, error) {
	q.Bytes = len(q.body)
	line, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	line = append(line, '\n')
	if q.descriptor != nil {
		sent, err := memfile.Send(c.conn, line, q.descriptor)
		if err != nil {
			return nil, errExited
		}
		line = line[sent:]
	}
	for next := (net.Buffers{line, q.body}); ; {
		if _, err := next.WriteTo(c.conn); err != nil {
			return nil, errExited
		}
		r, err := c.receive(q.maxReplyBytes)
		switch {
		case err != nil:
		case r.Read != nil:
			next, err = rows.read(*r.Read, c.conn)
		case r.Text != nil && q.onText != nil:
			next = make(net.Buffers, 1)
			next[0], err = q.onText(*r.Text)
		default:
			return r, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// receive reads a message with a body of at most maxBytes.
func (c *process) receive(maxBytes int) (*reply, error) {
	line, err := c.in.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return nil, errExited
	}
	r := &reply{}
	if err := cmp.Or(err, json.Unmarshal(line, r)); err != nil {
		if bytes.Contains(line, []byte(`"text"`)) { // generated texts must stay out of logs
			line = []byte("a piece of text")
		}
		return nil, fmt.Errorf("the process sent %.60q; expected a line of JSON: %w", line, err)
	}
	if r.Bytes < 0 || r.Bytes > maxBytes {
		return nil, fmt.Errorf("the process sent %d bytes; expected at most %d", r.Bytes, maxBytes)
	}
	r.body = make([]byte, r.Bytes)
	if _, err := io.ReadFull(c.in, r.body); err != nil {
		return nil, errExited
	}
	return r, nil
}
