package configerr

// AtLeast is the error of a field below its bound, else nil. cmp.Or gives the first of several.
func AtLeast[N ~int | ~int32 | ~int64](field Name, value, least N) error {
	if value < least {
		return Errorf(field, "%v must be at least %v", value, least)
	}
	return nil
}
