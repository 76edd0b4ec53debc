package collection

// CountBelow returns the number of members whose score is less than score, which must not be NaN.
func (z *SortedSet) CountBelow(score float64) int {
	rank, _, _ := z.find(scoreKey(score), nil)
	return rank
}

// CountUpTo returns the number of members whose score is at most score, which must not be NaN.
func (z *SortedSet) CountUpTo(score float64) int {
	rank, _, _ := z.find(scoreKey(score)+1, nil)
	return rank
}
