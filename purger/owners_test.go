package purger
