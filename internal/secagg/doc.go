// Package secagg implements secure aggregation: a coordinator learns the sum of the nodes' vectors,
// but no individual vector. It provides the node's side and the coordinator's side as state
// machines without I/O, clocks or goroutines. DESIGN.md, next to the code, specifies the encoding
// of every message. The package has not had an external security audit.
//
// # How it works
//
// Each pair of nodes in a group agrees on a secret and expands it into a pseudorandom mask. One
// node adds the mask to its input and the other subtracts it, so the mask cancels in the sum. If a
// node drops out, its pairwise masks no longer cancel. Each node therefore first sends secret
// shares of its mask key to its peers, and any t of them can recover the key.
//
// A coordinator could receive a node's input and then claim that the node dropped out. To prevent
// this attack, each node also adds a mask of its own, and shares that mask's seed too. For each
// node, the peers reveal only one of the two secrets: the seed if the node survived, or the key if
// it dropped out. They reveal it only after t survivors have signed the same list of survivors, and
// two different lists cannot both get t signatures.
//
//	step     node                   coordinator
//	keys     NewNode, Node.Keys     ReadKeys, Arrange, Group.Message
//	shares   Node.Share             Group.CheckShares, Group.Boxes
//	input    Node.Open, Node.Mask   Group.View, View.ReadInput, Sum.Add
//	confirm  Node.Confirm           View.CheckConfirmation, Group.Certificate
//	unmask   Prepared.Unmask        View.CheckAnswer, View.Unmask
//
// The package uses these terms:
//
//   - The work is a digest of the task: federation, job, round, attempt and model.
//   - A dealer is a node that sends shares of its secrets, and a box is the encrypted shares for
//     one peer.
//   - The sharers are the members that sent shares, and the survivors are the members whose inputs
//     are in the sum.
//   - The view is everything that the members must agree on: work, group, sharers and layout.
//   - An unmask reply (Answer in the API) contains the shares that a survivor reveals.
//
// Any member may drop out at any step, as long as t members remain (Terms.Threshold). The
// coordinator's side is stateless, so another coordinator can continue from the stored messages.
//
// If a sum fails its checksum, the survivors mask zeros using public secrets (Node.MaskZeros), and
// View.WrongMaskers identifies the nodes whose results are wrong.
//
// The first two steps can run before the work is known (Config.Ahead). Node.Adopt and Roster.Adopt
// later bind them to the work.
//
// Values that repeat from round to round must be summed over fixed sets of nodes. Sets.Arrange
// forms these sets, either as whole groups or as subsets of groups. Within a group, such values are
// a second input (Node.MaskInSet, View.OpenSet). No share can unmask a second input; only the sum
// of the whole set can be read.
//
// # What a node checks
//
//  1. All members signed their keys for the same work as the node or, if prepared in advance,
//     for the same attempt. No key occurs twice, the node's own keys are present, and the
//     group meets the terms of the job and of the node owner.
//  2. The node uses its keys for only one group, and its masks for only one input.
//  3. Before the node masks, there are at least t sharers, and every box decrypts and matches
//     its hashes.
//  4. The node confirms only one set of survivors. The set has at least t members, contains
//     only sharers, and includes the node.
//  5. The node reveals shares only for that set, and only after t distinct survivors have
//     signed it under the same view. If t is the group's size, no other set is possible, and the
//     node need not wait for these signatures (Node.UnmaskEarly).
//
// # Security guarantees
//
// An arbitrarily malicious coordinator, helped by up to Terms.Colluders members, learns at most one
// sum per group, which includes at least t − Colluders honest nodes, and one sum of the second
// inputs of each complete set. It also learns which nodes participated, their weights, whether they
// have validation rows, and the layout. However, a coordinator that can enrol nodes can group a
// victim with nodes under its own control, unless the victim's owner pins peers (Demand).
//
// Everything else is the caller's responsibility. Two sums that differ by one node can be
// subtracted, so a node must not participate twice with the same input. Unmask replies must reach
// only parties that may see the sum. A Byzantine node that submits a false input is not detected.
//
// # Differences from the paper
//
// The protocol is that of Bonawitz et al., "Practical Secure Aggregation for Privacy-Preserving
// Machine Learning" (CCS 2017), Figure 4, including the signatures and the consistency round that
// are needed against an active adversary. The paper's proof does not cover these changes:
//
//   - Nodes form groups of at most 64, and the coordinator sees the sum of each group.
//   - The paper assumes that every node knows every other node's key. Here, node owners pin keys,
//     and count every unpinned member as a colluder.
//   - In the paper, signatures cover only the keys, and later only the survivors. Here, the
//     signature on the keys also covers the work, and the signature on the survivors also covers
//     the view. Boxes and masks are bound in the same way, so the masks of nodes that received
//     inconsistent messages do not cancel.
//   - Boxes are decrypted before masking rather than in the last step, so a bad box wastes no
//     upload. The dealer and the holder are bound into a box's key, whereas the paper puts both in
//     the plaintext.
//   - Nodes commit to their seed and to each share, so the sender of a wrong share or a faulty
//     dealer can be identified, and a checksum detects a wrong mask. The paper does not guarantee
//     correctness if nodes are faulty.
//   - Nodes share the seed of the mask key rather than the key itself, and t is at least 3.
package secagg
