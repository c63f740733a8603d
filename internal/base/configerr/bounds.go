package configerr

// AtLeast returns an error if a field is below its minimum. Combine several with cmp.Or.
func AtLeast[N ~int | ~int32 | ~int64](field Name, value, least N) error {
	if value < least {
		return Errorf(field, "%v must be at least %v", value, least)
	}
	return nil
}
