package conformance;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/** Marks a method that {@link Patcher} puts in place of all methods with its name in a class of Kafka's test harness. */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
@interface Replaces {
    /** The name of the class. That of a Scala object ends in a dollar sign. */
    String value();
}
