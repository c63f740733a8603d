package conformance;

/**
 * The outcome of one test, as a worker reports it on one line. Its name is Class#method, followed by [n] for the n-th of several
 * variants that run.
 */
record Result(Status status, String name, long millis, String message) {
    /** BROKEN means that a test could not run at all, which no list can excuse. */
    enum Status { PASSED, FAILED, SKIPPED, BROKEN }

    static Result parse(String line) {
        String[] fields = line.split("\t", 4);
        return new Result(Status.valueOf(fields[0]), fields[1], Long.parseLong(fields[2]), fields[3]);
    }

    String line() {
        return status + "\t" + name + "\t" + millis + "\t" + message.replaceAll("\\s+", " ");
    }
}
