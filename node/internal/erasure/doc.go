// Package erasure is how a node forgets. Package store does the work in the tables.
//
//   - An Eraser expires rows while the node runs, and shows or erases an owner in all places that
//     hold something of the rows. AddAffectedModels says which models have learnt from them.
//   - A Queue carries out an officer's erasure orders, after a delay in which the node's owner can
//     cancel.
//   - FinishLeaving empties the directory of a node that has left its federation.
//
// No function here logs an owner's id or puts it into an error.
package erasure
