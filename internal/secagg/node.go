package secagg

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Config holds a node's settings for one attempt at a round.
type Config struct {
	Key ed25519.PrivateKey // the node's long-term identity key
	// `Work` is a hash of the federation, job, round, attempt and model. Together with the node's
	// rows, these determine the update that the node masks. The node must compute the hash itself.
	// Nodes with different hashes reject each other.
	Work [32]byte
	// `Ahead` is true if the node exchanges its keys and secret shares before it receives the task.
	// In that case, the hash in Config.Work identifies only the attempt. The caller passes the
	// task's digest to Node.Adopt once the task arrives.
	Ahead     bool
	Weight    uint64 // the node's aggregation weight, at most 2^62; not secret
	Evaluated bool   // whether the node has validation rows; not secret
	Job       Terms
	Owner     Demand
}

func (c *Config) check() error {
	if len(c.Key) != ed25519.PrivateKeySize {
		return errors.New("the node has no Ed25519 key")
	}
	if c.Weight > maxWeight {
		return fmt.Errorf("the weight is %d; expected at most 2^62", c.Weight)
	}
	if err := c.Job.Validate(); err != nil {
		return fmt.Errorf("the job's %w", err)
	}
	if o := c.Owner; min(o.HideAmong, o.Colluders) < 0 || max(o.HideAmong, o.Colluders) > MaxGroup {
		return fmt.Errorf("the node owner's hide_among is %d and colluders is %d; expected 0 to %d",
			o.HideAmong, o.Colluders, MaxGroup)
	}
	return nil
}

// step is a node's protocol state, named after the last action that the node completed.
type step uint8

const (
	erased step = iota
	announced
	shared
	opened
	masked
	confirmed
)

// Node is a node's side of the protocol for one attempt at a round. Call Keys, Share, Open, Mask
// and Confirm in this order. Repeating a step with the same argument returns the same result,
// except for Mask, which works only once. Repeating a step with a different argument fails. The
// caller must not modify the returned bytes.
//
// A Node cannot be serialised, so restoring an old disk image cannot make it reuse a mask. It is
// not safe for concurrent use.
type Node struct {
	config Config
	rand   io.Reader
	step   step
	member Member

	keys, shares []byte // cached results of Keys and Share
	group        *Group
	self         int
	// boxes is the hash of the encrypted shares that were passed to Node.Open. A repeated call must
	// pass the same shares.
	boxes    [32]byte
	sharers  Set
	view     *View
	prepared *Prepared

	// The fields below are secret. Each is erased after its last use.
	seeds    []scalar // the node's two mask seeds, indexed by ownSeed and pairSeed
	channel  *ecdh.PrivateKey
	mask     *ecdh.PrivateKey
	channels [MaxGroup][]byte     // shared secrets for encrypting shares, by peer
	pairs    [MaxGroup][]byte     // shared secrets for pairwise masks, by peer
	held     [MaxGroup]heldShares // secret shares received, by sender
}

// NewNode returns a Node with fresh keys and seeds. rand must be cryptographically secure; Share
// also reads from it.
func NewNode(c Config, rand io.Reader) (*Node, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	c.Owner.Peers = slices.Clone(c.Owner.Peers)
	secrets, err := randomScalars(rand, 3)
	if err != nil {
		return nil, err
	}
	n := &Node{config: c, rand: rand, step: announced, seeds: secrets[:2]}
	n.mask, n.channel = maskKey(secrets[pairSeed].Bytes()), maskKey(secrets[2].Bytes())
	clear(secrets[2:])
	n.member = Member{
		Key: c.Key.Public().(ed25519.PublicKey), Weight: c.Weight, Evaluated: c.Evaluated,
		channel:  [32]byte(n.channel.PublicKey().Bytes()),
		mask:     [32]byte(n.mask.PublicKey().Bytes()),
		seedHash: digest("seed", n.seeds[ownSeed].Bytes()),
	}
	n.member.sign(c.Key, c.Work)
	n.keys = announce(&n.config, &n.member)
	return n, nil
}

// Keys returns the node's first message, which contains its public keys. The coordinator parses it
// with ReadKeys.
func (n *Node) Keys() []byte { return n.keys }

// Group returns the node's group, or nil if Share has not succeeded yet. The members' names are
// empty, because only coordinators have them.
func (n *Node) Group() *Group { return n.group }

// Share checks the node's group, as encoded by Group.Message. It then splits the seeds of the
// node's masks into secret shares, and returns the shares encrypted for each other member. The
// error wraps ErrDemand if the group does not meet the privacy requirements of the job or of the
// node owner.
func (n *Node) Share(group []byte) ([]byte, error) {
	switch {
	case n.step == erased:
		return nil, errStep
	case n.step >= shared && !bytes.Equal(group, n.group.Message()):
		return nil, errors.New("the node's keys are already in use for another group")
	case n.step >= shared:
		return n.shares, nil
	}
	g, self, err := n.accept(group)
	if err != nil {
		return nil, err
	}
	if err := sharedSecrets(&n.channels, n.channel, g, g.all().without(self), channelOf); err != nil {
		return nil, err
	}
	entries, err := n.deal(g, self)
	if err != nil {
		return nil, err
	}
	n.step, n.group, n.self, n.channel = shared, g, self, nil
	n.shares = sign(n.config.Key, "shares", g.setup, entries)
	return n.shares, nil
}

// accept decodes and checks a group, and returns it with the node's index in it.
func (n *Node) accept(msg []byte) (g *Group, self int, err error) {
	r := reader{rest: msg}
	g = r.group()
	if err := r.end("group"); err != nil {
		return nil, 0, err
	}
	if err := g.check(); err != nil {
		return nil, 0, err
	}
	self = slices.IndexFunc(g.Members, func(m Member) bool {
		return bytes.Equal(m.signed, n.member.signed)
	})
	if self < 0 {
		return nil, 0, errors.New("the group does not contain the node's own keys")
	}
	owner := n.config.Owner.of(g.Members, self)
	if want := n.config.Job.join(owner); g.join(want) != g.Terms {
		return nil, 0, fmt.Errorf("%w: the group has hide_among %d and colluders %d, but the node "+
			"needs at least %d and %d respectively (%d unpinned members count as colluders)",
			ErrDemand, g.HideAmong, g.Colluders,
			want.HideAmong, want.Colluders, owner.Colluders-n.config.Owner.Colluders)
	}
	for i, m := range g.Members {
		if i != self && !verify(m.Key, "keys", n.config.Work, m.signed) {
			return nil, 0, fmt.Errorf("member %d did not sign its keys for the task and the model "+
				"that this node was given", i)
		}
	}
	g.bind(n.config.Work)
	return g, self, nil
}

func channelOf(m *Member) [32]byte { return m.channel }
func maskOf(m *Member) [32]byte    { return m.mask }

// sharedSecrets computes the X25519 shared secret between the given private key and each peer, and
// stores the results in secrets. The last argument selects which of a peer's public keys to use.
func sharedSecrets(
	secrets *[MaxGroup][]byte, key *ecdh.PrivateKey, g *Group, peers Set, of func(*Member) [32]byte,
) (err error) {
	for i := range peers.All() {
		if secrets[i], err = sharedSecret(key, of(&g.Members[i])); err != nil {
			return fmt.Errorf("member %d: %w", i, err)
		}
	}
	return nil
}

// deal splits each of the node's two mask seeds into secret shares, one per group member. It stores
// the node's own shares. It returns the data to send: for each member, the encrypted shares and
// their hashes.
func (n *Node) deal(g *Group, self int) ([]byte, error) {
	t := g.Threshold()
	coefficients, err := randomScalars(n.rand, 2*t)
	if err != nil {
		return nil, err
	}
	defer clear(coefficients)
	coefficients[ownSeed*t], coefficients[pairSeed*t] = n.seeds[ownSeed], n.seeds[pairSeed]
	entries := make([]byte, 0, g.sharesSize())
	var shares heldShares
	defer clear(shares[:])
	for holder := range g.Members {
		for seed := range 2 {
			copy(shares.share(seed), shareOf(coefficients[seed*t:][:t], holder))
		}
		if holder == self {
			n.held[self] = shares
		}
		entries = g.appendEntry(entries, n.channels[holder], self, holder, &shares)
	}
	return entries, nil
}

// Open checks the set of sharers and decrypts the secret shares that they sent to this node. Its
// argument is the message returned by Group.Boxes. If a sharer's encrypted shares are invalid, the
// error is a *Fault that identifies that sharer.
func (n *Node) Open(boxes []byte) (sharers Set, err error) {
	hash := digest("boxes", boxes)
	switch {
	case n.step < shared:
		return 0, errStep
	case n.step >= opened && hash != n.boxes:
		return 0, errors.New("the node has already received a different set of encrypted shares in " +
			"this attempt")
	case n.step >= opened:
		return n.sharers, nil
	}
	g, r := n.group, reader{rest: boxes}
	sharers = r.set()
	peers := sharers.without(n.self)
	entries := r.take(peers.Len() * entrySize)
	if err := r.end("boxes"); err != nil {
		return 0, err
	}
	if err := g.checkQuorum("sharers", sharers, g.all()); err != nil {
		return 0, err
	}
	if !sharers.Has(n.self) {
		return 0, errors.New("the node is not among the sharers")
	}
	for i := range peers.All() {
		if !g.openEntry(entryOf(entries, peers.rank(i)), n.channels[i], i, n.self, &n.held[i]) {
			return 0, &Fault{BadBox, i}
		}
	}
	if err := sharedSecrets(&n.pairs, n.mask, g, peers, maskOf); err != nil {
		return 0, err
	}
	n.step, n.boxes, n.sharers, n.mask = opened, hash, sharers, nil
	return sharers, nil
}

// Mask masks the node's input and appends the result to dst. The coordinator parses the result with
// View.ReadInput. Mask can be called only once, because two inputs with the same mask would reveal
// their difference; keep the result if you need to resend it. If masking fails, the node's secrets
// are erased. Mask allocates little besides the result.
func (n *Node) Mask(dst []byte, l Layout, in Input) ([]byte, error) {
	if n.step > opened {
		return nil, errors.New("the node has already masked an input; masks cannot be reused")
	}
	if n.step < opened || n.config.Ahead {
		return nil, errStep
	}
	v, err := n.group.View(n.sharers, l)
	if err != nil {
		n.Erase()
		return nil, err
	}
	masks := []mask{v.ownMask(n.seeds[ownSeed].Bytes(), n.self, false)}
	for peer := range n.sharers.without(n.self).All() {
		masks = append(masks, v.pairMask(n.pairs[peer], n.self, peer))
	}
	n.step, n.view = masked, v
	n.eraseMasks()
	if dst, err = v.maskInput(dst, n.self, masks, in); err != nil {
		n.Erase()
	}
	return dst, err
}

// Confirm commits the node to one set of survivors, the members whose masked inputs are in the sum.
// The result holds the node's signature on that set, and the secret shares that the node will
// reveal to unmask the sum. All other secrets are erased.
func (n *Node) Confirm(survivors Set) (*Prepared, error) {
	switch {
	case n.step < masked:
		return nil, errStep
	case n.step == confirmed && survivors != n.prepared.survivors:
		return nil, errors.New("the node has already confirmed a different set of survivors")
	case n.step == confirmed:
		return n.prepared, nil
	}
	if err := n.group.checkQuorum("survivors", survivors, n.sharers); err != nil {
		return nil, err
	}
	if !survivors.Has(n.self) {
		return nil, errors.New("the node is not among the survivors")
	}
	shares := make([]byte, 0, n.sharers.Len()*shareSize)
	for i := range n.sharers.All() {
		shares = append(shares, n.held[i].share(revealed(survivors, i))...)
	}
	n.step, n.prepared = confirmed, prepare(n.config.Key, n.view, survivors, shares)
	clear(shares)
	clear(n.held[:])
	return n.prepared, nil
}

// revealed returns which of a member's two seeds is reconstructed during unmasking. For a survivor,
// this is the seed of its own mask (ownSeed). For a member that dropped out, it is the seed of its
// pairwise masks (pairSeed).
func revealed(survivors Set, sharer int) int {
	if survivors.Has(sharer) {
		return ownSeed
	}
	return pairSeed
}

// Erase ends the node's participation, and overwrites its secrets as far as Go allows: copies
// inside the standard library are left to the garbage collector. A Prepared that Confirm has
// returned remains usable.
func (n *Node) Erase() {
	n.step, n.channel, n.mask, n.prepared = erased, nil, nil, nil
	n.eraseMasks()
	clear(n.held[:])
}

func (n *Node) eraseMasks() {
	clear(n.seeds)
	eraseAll(&n.pairs)
	eraseAll(&n.channels)
}

func eraseAll(secrets *[MaxGroup][]byte) {
	for _, s := range secrets {
		clear(s)
	}
	clear(secrets[:])
}
