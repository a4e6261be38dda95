// Package secagg is secure aggregation: a coordinator learns the sum of the nodes' vectors, and no
// single one. It holds both sides as state machines without I/O, clock or goroutines. DESIGN.md
// beside the code gives the bytes of every message. No outside party has audited it.
//
// # How it works
//
// Every two nodes of a group agree on a secret, and expand it into a mask. One adds the mask to its
// input, and the other subtracts it, so it cancels in the sum. If a node is lost, its masks remain.
// So each node first deals shares of its mask key to its peers, and any t of them can recover it.
// But a coordinator could call a node lost whose input it has. So each node also adds a mask of its
// own, and deals shares of that seed too. For each node, peers reveal one of the two secrets: the
// seed if it survived, and the key if it was lost. They do so only when t survivors have signed the
// same list of survivors, and no two lists can both be signed.
//
//	step     node                   coordinator
//	keys     NewNode, Node.Keys     ReadKeys, Arrange, Group.Message
//	shares   Node.Share             Group.CheckShares, Group.Boxes
//	input    Node.Open, Node.Mask   Group.View, View.ReadInput, Sum.Add
//	confirm  Node.Confirm           View.CheckConfirmation, Group.Certificate
//	unmask   Prepared.Unmask        View.CheckAnswer, View.Unmask
//
// If a sum fails its check, survivors mask zeros with public secrets (Node.MaskZeros), and
// View.WrongMaskers names those whose results are wrong.
//
// Members that dealt shares are the sharers, and those whose inputs are in the sum the survivors.
// Any member may vanish in any step, as long as t remain (Terms.Threshold). The coordinator's side
// keeps no state, so another coordinator can continue from the stored messages.
//
// The first two steps may come before the work is known (Config.Ahead). Node.Adopt and Roster.Adopt
// then bind them to it.
//
// Numbers that repeat belong in sums over fixed sets. Sets.Arrange forms those, as whole groups or
// within groups. Within a group they are a second input (Node.MaskInSet, View.OpenSet), which no
// share can unmask: only the sum of the whole set opens.
//
// # What a node insists on
//
//  1. All members signed their keys for the node's own work, or ahead for its attempt. No key
//     occurs twice, the node's own are present, and the group meets the terms of job and owner.
//  2. Its keys serve one group, and its masks cover one input.
//  3. There are t sharers, and every box opens and fits its hashes before the node masks.
//  4. It confirms one set of at least t survivors, all of them sharers, itself included.
//  5. It answers only for that set, after t distinct survivors signed it under the same view.
//
// # What holds
//
// A coordinator that lies as it likes, helped by up to Terms.Colluders members, learns at most one
// sum a group, of at least t − Colluders honest nodes, and one of the second inputs of each whole
// set. It also learns who took part, their weights,
// whether they have validation rows, and the layout. But a coordinator that can enrol nodes can
// surround a victim with its own, unless the victim's owner pins peers (Demand).
//
// The caller must see to the rest. Two sums that differ by one node can be subtracted, so a node
// must not take part twice with the same input. Answers must reach only those who may see the sum.
// A node that lies about its input is not detected.
//
// # Where we differ from the paper
//
// The protocol is that of Bonawitz et al., "Practical Secure Aggregation for Privacy-Preserving
// Machine Learning" (CCS 2017), Figure 4, with the signatures and the consistency round that it
// needs against an active adversary. The paper's proof does not cover these changes:
//
//   - Nodes form groups of at most 64, and the coordinator sees the sum of each.
//   - The paper assumes that everybody knows everybody's key. Here owners pin keys, and count every
//     other member as a colluder.
//   - The paper signs the keys alone, and then the survivors alone. Here keys are signed for the
//     work, and survivors for the view: work, group, sharers and layout. Boxes and masks are bound
//     likewise, so nodes that were told different things can cancel nothing.
//   - Boxes are opened before masking, not in the last step, so a bad box costs no upload. Their
//     keys name dealer and holder, where the paper writes both inside.
//   - Nodes commit to their seed and to each share, so a wrong share or dealer is named, and a
//     check word detects a wrong mask. The paper promises no correctness against broken nodes.
//   - The seed of the mask key is shared, not the key itself, and t is at least 3.
package secagg
