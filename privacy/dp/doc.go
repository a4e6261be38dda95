// Package dp holds the arithmetic of differential privacy: noise, sampling, and their cost.
//
// A [Source] draws Poisson samples and exact discrete Gaussian noise. A [Price] is the cost of a
// release in integers, so that every replica of a ledger reaches the same decision:
//
//	spent = spent.Add(dp.Gaussian(1.5, .04).Times(20))
//	allowed := spent.Within(dp.Budget(3, 1e-5))
//
// That suits releases that were planned in advance. An [Account] keeps a limit over releases that
// are chosen in view of earlier results, and does so for the rows of each day.
//
// [RDP] and [PLD] compute epsilon for people to read, and [AuditBound] turns the success of an
// attack into a lower bound on it. The package neither clips nor stores anything.
//
// Two data sets are neighbours if one has a unit (a row or a user) that the other lacks. A noise
// multiplier is the deviation of the noise divided by the L2 sensitivity.
//
// The accountants analyse the continuous Gaussian. Without sampling, its Rényi divergence also
// bounds that of the discrete one (Canonne, Kamath and Steinke 2020, "The Discrete Gaussian for
// Differential Privacy"). With sampling, and for PLD, the grid must be fine. A discrete Gaussian
// of variance s² is a randomised rounding of a continuous one of variance s²-4, up to a relative
// error below 1e-33 in each probability (Peikert 2010, "An Efficient and Parallel Gaussian Sampler
// for Lattices"). At s = 2^21 that changes the multiplier by less than one part in 1e12.
package dp
