package inference

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Limits on the size and age of the prediction cache. Feedback can refer to a prediction by its id
// only while the prediction is cached.
const (
	maxRecentRows = 100_000
	maxRecentAge  = 24 * time.Hour
	// maxRecentImageBytes is the default memory limit of the prediction cache. It applies only
	// while the cache contains images or full texts.
	maxRecentImageBytes = 128 << 20
	// maxRecentRawBytes limits the memory for original input values that parsed rows cannot
	// represent, such as unknown categories. See rawinputs.go.
	maxRecentRawBytes = 32 << 20
)

// prediction holds the inputs of one cached prediction request.
type prediction struct {
	id [16]byte
	// model is the model that made the prediction, without its parameters; see release.outline.
	model *model.Model
	rows  []schemas.Row // nil if the request used the "features" tensor instead of columns
	count int           // number of rows
	at    time.Time
	// resent is true if the client sent the inputs again with its feedback, because they were not
	// in the cache.
	resent bool
	// undated is true for each row whose time column was empty. The slice is filled only if the
	// client sent the inputs again with its feedback.
	undated []bool
	// zoneless is true if the request gave the time of at least one row without a time zone.
	zoneless bool
	offsets  [2]int32 // see store.Outcome.Offsets

	// `extended` is the release's schema plus the columns and values that only the node's table
	// has. It is nil if no such schema was needed. extendedRows holds the inputs as parsed with
	// this schema. See readExtended.
	extended     *schemas.Schema
	extendedRows []schemas.Row
	// rawInputs holds the original input values that the parsed rows cannot represent, as encoded
	// by packRawInputs.
	rawInputs schemas.Row
}

// recentPredictions caches the inputs of the latest predictions, so that feedback can refer to them
// by id. The cache is in memory and is lost on restart. The cached records contain no pointers. The
// garbage collector, which runs often under load, therefore does not need to scan them.
type recentPredictions struct {
	maxBytes int64 // memory limit; 0 means no limit
	// erasing is a lock that prevents feedback from storing rows that are being erased. A feedback
	// request holds the read lock from its cache lookup until its rows are stored. An erasure takes
	// the write lock.
	erasing sync.RWMutex

	mu   sync.Mutex // guards the fields below
	byID map[[16]byte]uint64
	// ring is a ring buffer. The prediction with sequence number n is at index n % len(ring).
	ring  []predictionEntry
	first uint64 // sequence number of the oldest prediction
	next  uint64 // sequence number of the next prediction
	rows  int
	// rawValues is the total size, in float64 values, of the rawInputs of all cached predictions.
	rawValues int64
	// models lists the models that cached predictions refer to. An element with a nil model is free
	// for reuse.
	models   []modelRef
	blocks   []*block // storage for row values, oldest first
	capacity int64    // total number of float64 values that the blocks can hold
	// droppedBlocks is the number of blocks removed from the front of the `blocks` slice so far.
	// Subtracting it from a block's number gives the block's index in that slice.
	droppedBlocks uint32
	spare         *block // the last dropped block, for reuse; may be nil
}

// modelRef holds a model and the number of cached predictions that refer to it.
type modelRef struct {
	model *model.Model
	// `extended` is the release's schema plus the columns and values that only the node's table
	// has. It is nil unless the inputs were parsed a second time with this schema. The cache stores
	// the rows from that second parse directly after each prediction's ordinary rows.
	extended *schemas.Schema
	refs     int
}

// predictionEntry is the pointer-free form in which a prediction is cached.
type predictionEntry struct {
	id    [16]byte
	at    int64  // Unix time in nanoseconds
	model uint32 // index of the prediction's model in recentPredictions.models
	count int32  // number of rows
	// `block` and `offset` locate the prediction's row values in the cache's storage. `block` is a
	// block number, which does not change when older blocks are dropped. Subtract
	// recentPredictions.droppedBlocks from it to get an index into recentPredictions.blocks.
	block  uint32
	offset uint32
	width  int32 // values per row; 0 if the inputs were not cached
	// rawValues is the length of the prediction's rawInputs, which are stored directly after its
	// rows.
	rawValues int32
	offsets   [2]int32 // see store.Outcome.Offsets

	zoneless bool // true if the request gave a time without a time zone
	erased   bool // true if the inputs were overwritten because a customer was erased
}

// block is a chunk of storage for row values. It is dropped when its last prediction is evicted.
type block struct {
	values []float64
	refs   int
}

const blockValues = 1 << 14

func newRecentPredictions() *recentPredictions {
	return &recentPredictions{byID: map[[16]byte]uint64{}, ring: make([]predictionEntry, 64)}
}

// add caches a prediction, and evicts the oldest ones if the cache exceeds its limits. It copies
// p's rows, so the caller may reuse them. It retains only p's pointers to the model and the schema.
func (m *recentPredictions) add(p *prediction) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := predictionEntry{id: p.id, at: p.at.UnixNano(), model: m.retainModel(p), count: int32(p.count),
		zoneless: p.zoneless, offsets: p.offsets}
	if len(p.rows) > 0 {
		rows := append(slices.Clip(p.rows), p.extendedRows...)
		if p.rawInputs != nil {
			rows = append(rows, p.rawInputs)
		}
		r.width, r.rawValues = int32(len(p.rows[0])), int32(len(p.rawInputs))
		r.block, r.offset = m.storeRows(rows)
		m.rawValues += int64(r.rawValues)
	}
	if m.next-m.first == uint64(len(m.ring)) {
		m.grow()
	}
	m.ring[m.next%uint64(len(m.ring))] = r
	m.byID[p.id] = m.next
	m.next++
	m.rows += p.count
	m.evict(p.at)
}

// retainModel returns the index of p's model in m.models and increments its reference count.
func (m *recentPredictions) retainModel(p *prediction) uint32 {
	free := len(m.models)
	for i, k := range m.models {
		if k.model == p.model && k.extended == p.extended {
			m.models[i].refs++
			return uint32(i)
		}
		if k.model == nil {
			free = i
		}
	}
	if free == len(m.models) {
		m.models = append(m.models, modelRef{})
	}
	m.models[free] = modelRef{p.model, p.extended, 1}
	return uint32(free)
}

// storeRows copies rows into the newest block, or into a new block if they do not fit, and returns
// their location.
func (m *recentPredictions) storeRows(rows []schemas.Row) (number, offset uint32) {
	need := 0
	for _, row := range rows {
		need += len(row)
	}
	last := len(m.blocks) - 1
	if last < 0 || cap(m.blocks[last].values)-len(m.blocks[last].values) < need {
		m.blocks = append(m.blocks, m.newBlock(need))
		last++
		m.capacity += int64(cap(m.blocks[last].values))
	}
	b := m.blocks[last]
	offset = uint32(len(b.values))
	for _, row := range rows {
		b.values = append(b.values, row...)
	}
	b.refs++
	return m.droppedBlocks + uint32(last), offset
}

// newBlock returns an empty block with a capacity of at least need values.
func (m *recentPredictions) newBlock(need int) *block {
	b := m.spare
	if b == nil || cap(b.values) < need {
		return &block{values: make([]float64, 0, max(blockValues, need))}
	}
	m.spare = nil
	b.values = b.values[:0]
	return b
}

// grow doubles the size of the ring buffer.
func (m *recentPredictions) grow() {
	ring := make([]predictionEntry, 2*len(m.ring))
	for n := m.first; n < m.next; n++ {
		ring[n%uint64(len(ring))] = m.ring[n%uint64(len(m.ring))]
	}
	m.ring = ring
}

// evict drops the oldest predictions until the cache is within its limits. The caller must hold
// m.mu.
func (m *recentPredictions) evict(now time.Time) {
	for m.first < m.next {
		r := &m.ring[m.first%uint64(len(m.ring))]
		if m.rows <= maxRecentRows && m.withinLimit() && now.UnixNano()-r.at <= int64(maxRecentAge) {
			return
		}
		m.first++
		m.drop(r)
	}
}

// withinLimit reports whether the cache is within its memory limits. It returns true if the cache
// holds only one prediction, however large that is.
func (m *recentPredictions) withinLimit() bool {
	// entry is the estimated number of bytes that each prediction takes in m.ring and m.byID. The
	// estimate includes spare capacity, because the ring and the map grow by doubling.
	const entry = 160
	n, room := int64(m.next-m.first), m.maxBytes
	if room == 0 && slices.ContainsFunc(m.models, modelRef.hasWideRows) {
		room = maxRecentImageBytes
	}
	return n <= 1 || 8*m.rawValues <= maxRecentRawBytes &&
		(room == 0 || n*entry+8*(m.capacity-blockValues) <= room)
}

// hasWideRows reports whether the model's cached rows are large because they contain an image or a
// full text.
func (k modelRef) hasWideRows() bool {
	if k.model == nil || k.model.Schema == nil {
		return false
	}
	keepsText := func(c schemas.Column) bool { return c.KeepsText() }
	if slices.ContainsFunc(cmp.Or(k.extended, k.model.Schema).Columns, keepsText) {
		return true
	}
	name := k.model.Schema.ImageInput()
	return name != "" && hasColumn(k.model.Schema, name)
}

// drop removes one prediction from the cache.
func (m *recentPredictions) drop(r *predictionEntry) {
	delete(m.byID, r.id)
	m.rows, m.rawValues = m.rows-int(r.count), m.rawValues-int64(r.rawValues)
	if k := &m.models[r.model]; k.refs == 1 {
		*k = modelRef{}
	} else {
		k.refs--
	}
	if r.width == 0 {
		return
	}
	m.blocks[r.block-m.droppedBlocks].refs--
	// Free the oldest storage blocks that no prediction uses any more. Always keep the newest
	// block, because new predictions are still being added to it.
	for len(m.blocks) > 1 && m.blocks[0].refs == 0 {
		m.capacity -= int64(cap(m.blocks[0].values))
		m.spare, m.blocks, m.droppedBlocks = m.blocks[0], m.blocks[1:], m.droppedBlocks+1
	}
}

// find returns the prediction with the given id, or nil if it is not cached.
func (m *recentPredictions) find(id [16]byte, now time.Time) *prediction {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.evict(now)
	n, ok := m.byID[id]
	if !ok {
		return nil
	}
	r := m.ring[n%uint64(len(m.ring))]
	p := &prediction{id: id, model: m.models[r.model].model, count: int(r.count),
		at: time.Unix(0, r.at), zoneless: r.zoneless, offsets: r.offsets}
	if r.width == 0 {
		return p
	}
	// Copy the values, because the cache may reuse their storage once the lock is released.
	values := schemas.Row(slices.Clone(m.values(&r)))
	p.rawInputs = slices.Clone(m.rawInputsOf(&r))
	own := p.count * int(r.width)
	p.rows = slices.Collect(slices.Chunk(values[:own], int(r.width)))
	if p.extended = m.models[r.model].extended; p.extended != nil {
		p.extendedRows = slices.Collect(slices.Chunk(values[own:], p.extended.Values()))
	}
	return p
}

// values returns the row values of a prediction whose inputs are cached. The caller must hold m.mu.
func (m *recentPredictions) values(r *predictionEntry) []float64 {
	n := int(r.count) * int(r.width)
	if extended := m.models[r.model].extended; extended != nil {
		n += int(r.count) * extended.Values()
	}
	return m.blocks[r.block-m.droppedBlocks].values[r.offset:][:n]
}

// rawInputsOf returns a cached prediction's original input values, as encoded by packRawInputs.
// They are stored directly after its rows. The caller must hold m.mu.
func (m *recentPredictions) rawInputsOf(r *predictionEntry) []float64 {
	return m.blocks[r.block-m.droppedBlocks].values[int(r.offset)+len(m.values(r)):][:r.rawValues]
}
