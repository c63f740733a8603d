package conformance;

import java.lang.reflect.Field;
import java.lang.reflect.Method;

/** Reaches the members of Kafka's classes that are not public. */
final class Reflection {
    private Reflection() {}

    static Object get(Object target, String name) {
        return get(target.getClass(), target, name);
    }

    static Object get(Class<?> declaring, Object target, String name) {
        try {
            return field(declaring, name).get(target);
        } catch (IllegalAccessException e) {
            throw new IllegalStateException(e);
        }
    }

    static void set(Object target, String name, Object value) {
        try {
            field(target.getClass(), name).set(target, value);
        } catch (IllegalAccessException e) {
            throw new IllegalStateException(e);
        }
    }

    static Object call(Object target, String name, Object... arguments) throws ReflectiveOperationException {
        for (Method method : target.getClass().getDeclaredMethods()) {
            if (method.getName().equals(name) && method.getParameterCount() == arguments.length) {
                method.setAccessible(true);
                return method.invoke(target, arguments);
            }
        }
        throw new NoSuchMethodException(target.getClass().getName() + "." + name);
    }

    private static Field field(Class<?> declaring, String name) {
        try {
            Field field = declaring.getDeclaredField(name);
            field.setAccessible(true);
            return field;
        } catch (NoSuchFieldException e) {
            throw new IllegalStateException(declaring.getName() + " has no field " + name, e);
        }
    }
}
