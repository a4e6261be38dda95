// Package power says whether the machine runs on battery. Linux and Windows can tell.
package power
