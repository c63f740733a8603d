package conformance;

import static net.bytebuddy.matcher.ElementMatchers.isDeclaredBy;
import static net.bytebuddy.matcher.ElementMatchers.nameContains;
import static net.bytebuddy.matcher.ElementMatchers.not;

import java.lang.invoke.MethodType;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Optional;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.description.modifier.Visibility;
import net.bytebuddy.dynamic.scaffold.subclass.ConstructorStrategy;
import net.bytebuddy.implementation.InvocationHandlerAdapter;
import org.objenesis.ObjenesisHelper;
import scala.Option;

/**
 * Makes objects of Kafka's server classes that run none of Kafka's code. A call goes to the delegate's public method with the same
 * name and number of parameters. Any other call throws, so a test that looks inside a broker cannot pass on an invented value.
 */
final class StandIn {
    private static final String HANDLER = "standInHandler";

    private static final ClassValue<Class<?>> SUBCLASSES = new ClassValue<>() {
        @Override
        protected Class<?> computeValue(Class<?> type) {
            return new ByteBuddy()
                .subclass(type, ConstructorStrategy.Default.NO_CONSTRUCTORS)
                .defineField(HANDLER, InvocationHandler.class, Visibility.PUBLIC)
                .method(not(isDeclaredBy(Object.class)).and(not(nameContains("$default$")))) // Scala's default arguments stay
                .intercept(InvocationHandlerAdapter.toField(HANDLER))
                .make()
                .load(StandIn.class.getClassLoader())
                .getLoaded();
        }
    };

    private StandIn() {}

    static <T> T of(Class<T> type, Object delegate) {
        Object instance = ObjenesisHelper.newInstance(SUBCLASSES.get(type));
        InvocationHandler handler = (self, method, arguments) -> call(type, delegate, method, arguments);
        Reflection.set(instance, HANDLER, handler);
        return type.cast(instance);
    }

    private static Object call(Class<?> type, Object delegate, Method called, Object[] arguments) throws Throwable {
        for (Method method : delegate.getClass().getMethods()) {
            if (method.getName().equals(called.getName()) && method.getParameterCount() == called.getParameterCount()) {
                method.setAccessible(true);
                try {
                    return convert(method.invoke(delegate, arguments), called.getReturnType());
                } catch (InvocationTargetException e) {
                    throw e.getCause();
                }
            }
        }
        throw new UnsupportedOperationException("needs Kafka's internals: " + type.getSimpleName() + "." + called.getName());
    }

    /** Lets one delegate serve both releases, whose types differ: a result of another type becomes a stand-in itself. */
    private static Object convert(Object result, Class<?> wanted) {
        if (result == null || MethodType.methodType(wanted).wrap().returnType().isInstance(result)) {
            return result;
        }
        if (result instanceof Optional<?> optional && wanted == Option.class) {
            return Option.apply(optional.orElse(null));
        }
        return of(wanted, result);
    }
}
