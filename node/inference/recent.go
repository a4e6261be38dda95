package inference

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Feedback is possible for this many predicted rows, and for this long.
const (
	recentRows = 100_000
	recentTime = 24 * time.Hour
	// bytes for all predictions while some have images or kept texts, unless the server has a limit
	recentImages = 128 << 20
	recentSent   = 32 << 20 // bytes for the values that no schema knows
)

// prediction is one remembered request.
type prediction struct {
	id     [16]byte
	model  *model.Model  // the outline of its release
	rows   []schemas.Row // nil if the request had a tensor "features", which has no columns
	count  int           // number of rows
	at     time.Time
	resent bool // it was forgotten, and its rows came with feedback
	// if resent: for each row, whether it came without a time
	undated []bool
	// the time of some row named no zone
	zoneless bool

	wider     *schemas.Schema // nil unless readWider read the inputs again
	widerRows []schemas.Row
	sent      schemas.Row // see packSent
}

// recentPredictions remembers the latest predictions in memory; a restart forgets them. Its entries
// contain no pointers, so that the garbage collector, which runs often while the server is busy,
// need not scan them.
type recentPredictions struct {
	room    int64        // bytes; 0: no limit
	erasing sync.RWMutex // feedback holds it for reading, from find until its rows are stored

	mu     sync.Mutex // guards the fields below
	order  map[[16]byte]uint64
	ring   []remembered // prediction n is at n modulo its length
	first  uint64       // number of the oldest
	next   uint64       // number of the next one to come
	rows   int
	sent   int64        // values that the predictions have beside their rows
	models []knownModel // an unused element has no model
	blocks []*block     // values of rows, oldest first
	held   int64        // capacity of all blocks, in values
	gone   uint32       // number of blocks dropped so far
	spare  *block       // the last dropped block, for reuse; may be nil
}

// knownModel is a model and its number of remembered predictions.
type knownModel struct {
	model *model.Model
	wider *schemas.Schema // if set, a prediction's wider rows follow its rows
	live  int
}

// remembered is the entry of a prediction.
type remembered struct {
	id    [16]byte
	at    int64  // Unix, in nanoseconds
	model uint32 // index in models
	count int32  // number of rows
	// position of its values, row after row; block counts from the first block ever made
	block  uint32
	offset uint32
	width  int32 // values in a row; 0 if the inputs are unknown
	sent   int32 // further values behind its rows

	zoneless bool   // as in prediction
	erased   bool   // its inputs are overwritten
	orphans  uint16 // rows without an owner that went with an erased owner's; see search
}

// block is memory for values. It is dropped when its last prediction is forgotten.
type block struct {
	values []float64
	live   int
}

const blockValues = 1 << 14

func newRecentPredictions() *recentPredictions {
	return &recentPredictions{order: map[[16]byte]uint64{}, ring: make([]remembered, 64)}
}

// remember adds a prediction and forgets old ones. It keeps nothing of p but model and schema.
func (m *recentPredictions) remember(p *prediction) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := remembered{id: p.id, at: p.at.UnixNano(), model: m.known(p), count: int32(p.count),
		zoneless: p.zoneless}
	if len(p.rows) > 0 {
		rows := append(slices.Clip(p.rows), p.widerRows...)
		if p.sent != nil {
			rows = append(rows, p.sent)
		}
		r.width, r.sent = int32(len(p.rows[0])), int32(len(p.sent))
		r.block, r.offset = m.keep(rows)
		m.sent += int64(r.sent)
	}
	if m.next-m.first == uint64(len(m.ring)) {
		m.grow()
	}
	m.ring[m.next%uint64(len(m.ring))] = r
	m.order[p.id] = m.next
	m.next++
	m.rows += p.count
	m.forget(p.at)
}

// known returns the index of a model in models, and counts one more prediction.
func (m *recentPredictions) known(p *prediction) uint32 {
	free := len(m.models)
	for i, k := range m.models {
		if k.model == p.model && k.wider == p.wider {
			m.models[i].live++
			return uint32(i)
		}
		if k.model == nil {
			free = i
		}
	}
	if free == len(m.models) {
		m.models = append(m.models, knownModel{})
	}
	m.models[free] = knownModel{p.model, p.wider, 1}
	return uint32(free)
}

// keep copies rows to the newest block or to a new one.
func (m *recentPredictions) keep(rows []schemas.Row) (number, offset uint32) {
	need := 0
	for _, row := range rows {
		need += len(row)
	}
	last := len(m.blocks) - 1
	if last < 0 || cap(m.blocks[last].values)-len(m.blocks[last].values) < need {
		m.blocks = append(m.blocks, m.newBlock(need))
		last++
		m.held += int64(cap(m.blocks[last].values))
	}
	b := m.blocks[last]
	offset = uint32(len(b.values))
	for _, row := range rows {
		b.values = append(b.values, row...)
	}
	b.live++
	return m.gone + uint32(last), offset
}

// newBlock returns a block with room for need values.
func (m *recentPredictions) newBlock(need int) *block {
	b := m.spare
	if b == nil || cap(b.values) < need {
		return &block{values: make([]float64, 0, max(blockValues, need))}
	}
	m.spare = nil
	b.values = b.values[:0]
	return b
}

// grow doubles the ring.
func (m *recentPredictions) grow() {
	ring := make([]remembered, 2*len(m.ring))
	for n := m.first; n < m.next; n++ {
		ring[n%uint64(len(ring))] = m.ring[n%uint64(len(m.ring))]
	}
	m.ring = ring
}

// forget drops the oldest predictions. The caller holds m.mu.
func (m *recentPredictions) forget(now time.Time) {
	for m.first < m.next {
		r := &m.ring[m.first%uint64(len(m.ring))]
		if m.rows <= recentRows && m.fit() && now.UnixNano()-r.at <= int64(recentTime) {
			return
		}
		m.first++
		m.drop(r)
	}
}

// fit reports whether the predictions are within their room. The newest always is.
func (m *recentPredictions) fit() bool {
	const entry = 160 // bytes in ring and order, which both grow by doubling
	n, room := int64(m.next-m.first), m.room
	if room == 0 && slices.ContainsFunc(m.models, knownModel.hasWideRows) {
		room = recentImages
	}
	return n <= 1 || 8*m.sent <= recentSent && (room == 0 || n*entry+8*(m.held-blockValues) <= room)
}

// hasWideRows reports whether the rows have an image, or room for a kept text.
func (k knownModel) hasWideRows() bool {
	if k.model == nil || k.model.Schema == nil {
		return false
	}
	keepsText := func(c schemas.Column) bool { return c.KeepsText() }
	if slices.ContainsFunc(cmp.Or(k.wider, k.model.Schema).Columns, keepsText) {
		return true
	}
	name := k.model.Schema.ImageInput()
	return name != "" && hasColumn(k.model.Schema, name)
}

// drop forgets one prediction.
func (m *recentPredictions) drop(r *remembered) {
	delete(m.order, r.id)
	m.rows, m.sent = m.rows-int(r.count), m.sent-int64(r.sent)
	if k := &m.models[r.model]; k.live == 1 {
		*k = knownModel{}
	} else {
		k.live--
	}
	if r.width == 0 {
		return
	}
	m.blocks[r.block-m.gone].live--
	for len(m.blocks) > 1 && m.blocks[0].live == 0 { // the last block is still in use
		m.held -= int64(cap(m.blocks[0].values))
		m.spare, m.blocks, m.gone = m.blocks[0], m.blocks[1:], m.gone+1
	}
}

// find returns a prediction, nil if it is not remembered.
func (m *recentPredictions) find(id [16]byte, now time.Time) *prediction {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forget(now)
	n, ok := m.order[id]
	if !ok {
		return nil
	}
	r := m.ring[n%uint64(len(m.ring))]
	p := &prediction{id: id, model: m.models[r.model].model, count: int(r.count),
		at: time.Unix(0, r.at), zoneless: r.zoneless}
	if r.width == 0 {
		return p
	}
	values := schemas.Row(slices.Clone(m.values(&r))) // the block may be reused
	p.sent = slices.Clone(m.sentBy(&r))
	own := p.count * int(r.width)
	p.rows = slices.Collect(slices.Chunk(values[:own], int(r.width)))
	if p.wider = m.models[r.model].wider; p.wider != nil {
		p.widerRows = slices.Collect(slices.Chunk(values[own:], p.wider.Values()))
	}
	return p
}

// values returns the rows of a prediction with known inputs. The caller holds m.mu.
func (m *recentPredictions) values(r *remembered) []float64 {
	n := int(r.count) * int(r.width)
	if wider := m.models[r.model].wider; wider != nil {
		n += int(r.count) * wider.Values()
	}
	return m.blocks[r.block-m.gone].values[r.offset:][:n]
}

// sentBy returns the values that follow those rows. The caller holds m.mu.
func (m *recentPredictions) sentBy(r *remembered) []float64 {
	return m.blocks[r.block-m.gone].values[int(r.offset)+len(m.values(r)):][:r.sent]
}
