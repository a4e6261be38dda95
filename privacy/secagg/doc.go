// Package secagg is secure aggregation: nodes add masks to their vectors that cancel in the sum.
package secagg
