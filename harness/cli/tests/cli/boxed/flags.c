// Saves and restores the flags at the start of each function of a program that is compiled with
// -finstrument-functions.
void __cyg_profile_func_enter(void *function, void *caller) {
    (void)function;
    (void)caller;
    __asm__ volatile("pushf; nop; nop; popf" ::: "cc", "memory");
}
